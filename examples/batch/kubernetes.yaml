# Preemptible workers (docs/guides/run-on-a-cluster.md), with your copy of the image of docker/README.md:
#
#   gradmill key new workers.key
#   kubectl create secret generic gradmill --from-file=workers.key --from-file=broker.key.pub \
#       --from-literal=broker=tcp://HOST:7700
#   kubectl apply -f kubernetes.yaml
#
# Any other pod preempts them. Each has a persistent volume. A key has 16 slots, so pods 0 to 15 share workers.key.
# For more replicas, add workers-1.key to the secret for the next 16, then workers-2.key, and so on.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: gradmill
value: -1000
preemptionPolicy: Never
description: Gives way to everything else.
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gradmill
spec:
  replicas: 4
  serviceName: gradmill # workers open no port, so the service need not exist
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: gradmill}
  template:
    metadata:
      labels: {app: gradmill}
    spec:
      priorityClassName: gradmill
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001}
      containers:
        - name: worker
          image: registry.example.org/gradmill:0.1.0
          command: [sh, -euc]
          args: # the pod's ordinal gives its key and its slot
            - |
              ordinal=${HOSTNAME##*-} key=workers.key
              [ "$ordinal" -lt 16 ] || key=workers-$((ordinal / 16)).key
              umask 077 # the mounted secret is group-readable, and gradmill refuses such a key
              rm -f own.key # fsGroup has made the previous copy group-readable too
              cat "/market/$key" >own.key
              exec gradmill worker --key own.key --broker-key /market/broker.key.pub \
                  --slot $((ordinal % 16)) --label "$HOSTNAME" --grace 20s
          workingDir: /home/gradmill/worker
          env:
            - name: HOME
              value: /home/gradmill/worker
            - name: GRADMILL_BROKER
              valueFrom: {secretKeyRef: {name: gradmill, key: broker}}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi} # for a GPU add nvidia.com/gpu: 1, and --device gpus above
          volumeMounts:
            - {name: worker, mountPath: /home/gradmill/worker}
            - {name: market, mountPath: /market}
      volumes:
        - name: market
          secret: {secretName: gradmill, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: worker}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 6Gi}}
