# shellcheck shell=sh disable=SC2154 # market.sh sets $dir and $port
# Helpers that run a real Slurm cluster on the loopback. Call market_open (market.sh) first.

# Skips the test unless Slurm can run here.
slurm_require() {
    for program in slurmctld slurmd munged srun; do
        command -v $program >/dev/null || [ -x /usr/sbin/$program ] || exit 77
    done
    [ "$(id -u)" -eq 0 ] || exit 77
}

# slurm_start: starts one node that claims four CPUs and four GPUs, whatever the machine has. Jobs
# in the partition "idle" are preempted by those in "owner", have 20 s to exit, and may restart at
# once. If $driver is set, tasks load the fake CUDA driver from there, which shows as many GPUs as
# Slurm has given the task.
slurm_start() {
    slurm=$dir/slurm
    host=$(hostname -s)
    controller_port=$(port_from $((port + 2)))
    mkdir -p "$slurm/state" "$slurm/spool"
    mkdir -m 700 "$slurm/munge"
    head -c 1024 /dev/urandom >"$slurm/munge/key"
    chmod 600 "$slurm/munge/key"
    for gpu in 0 1 2 3; do ln -s /dev/null "$slurm/gpu$gpu"; done # Slurm wants device files.
    echo "Name=gpu File=$slurm/gpu[0-3]" >"$slurm/gres.conf"
    cat >"$slurm/prolog" <<END
#!/bin/sh
echo export LD_LIBRARY_PATH=${driver:-}
echo export GM_FAKE_CUDA_DEVICES=\$(echo "\${CUDA_VISIBLE_DEVICES:-}" | tr , ' ' | wc -w)
END
    chmod +x "$slurm/prolog"
    cat >"$slurm/slurm.conf" <<END
ClusterName=e2e
SlurmctldHost=$host(127.0.0.1)
SlurmctldPort=$controller_port
SlurmdPort=$(port_from $((controller_port + 1)))
CommunicationParameters=NoInAddrAny,NoCtldInAddrAny
AuthInfo=socket=$slurm/munge/socket,cred_expire=5
SlurmUser=root
StateSaveLocation=$slurm/state
SlurmdSpoolDir=$slurm/spool
SlurmctldPidFile=$slurm/ctld.pid
SlurmdPidFile=$slurm/d.pid
SlurmctldLogFile=$dir/slurmctld.log
SlurmdLogFile=$dir/slurmd.log
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
TaskProlog=$slurm/prolog
GresTypes=gpu
JobAcctGatherType=jobacct_gather/none
AccountingStorageType=accounting_storage/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
PreemptType=preempt/partition_prio
PreemptMode=REQUEUE
SchedulerParameters=sched_interval=1,bf_interval=1
SlurmdParameters=config_overrides
KillWait=5
ReturnToService=2
NodeName=$host NodeAddr=127.0.0.1 CPUs=4 RealMemory=65536 Gres=gpu:4 State=UNKNOWN
PartitionName=idle Nodes=$host Default=YES PriorityTier=1 PreemptMode=REQUEUE GraceTime=20 State=UP
PartitionName=owner Nodes=$host PriorityTier=10 PreemptMode=OFF State=UP
END
    export SLURM_CONF="$slurm/slurm.conf"
    PATH=$PATH:/usr/sbin
    munged --foreground --force --socket="$slurm/munge/socket" --key-file="$slurm/munge/key" \
        --pid-file="$slurm/munge/pid" --seed-file="$slurm/munge/seed" >"$dir/munge.log" 2>&1 &
    echo $! >"$dir/munged.pid"
    until_true [ -S "$slurm/munge/socket" ]
    slurmctld -D >"$dir/ctld.out" 2>&1 &
    echo $! >"$dir/slurmctld.pid"
    slurmd -D -N "$host" >"$dir/d.out" 2>&1 &
    echo $! >"$dir/slurmd.pid"
    until_true node_ready
}
# Slurm's jobs are not children of this script, so they are cancelled first, however the script
# ends.
slurm_stop() {
    kept=$?
    scancel --full --signal=KILL --user="$(id -un)" 2>/dev/null
    for _ in $(seq 100); do
        gone && break
        sleep 0.1
    done
    return $kept
}
node_ready() {
    { runs slurmctld && runs slurmd; } || fail "Slurm did not start"
    sinfo -h -p idle -o %T 2>/dev/null | grep -qx idle
}

running() { [ "$(squeue -h -t R -n gradmill -o %i 2>/dev/null | wc -l)" -eq "$1" ]; }
has_restarts() { scontrol show job "$1" | grep -q "Restarts=$2 "; }
gone() { jobs_left=$(squeue -h 2>&1) && [ -z "$jobs_left" ]; }
