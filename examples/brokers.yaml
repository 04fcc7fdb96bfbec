# An active and a standby broker with failover on Kubernetes (docs/reference/broker.md). They need an existing
# PostgreSQL database and S3 bucket, the image of docker/README.md, and a trusted worker that you run with house.key:
#
#   gradmill key new broker.key && gradmill key new house.key
#   mkdir -m 700 secrets && cp broker.key* house.key* secrets
#   printf %s postgres://gradmill:PASSWORD@HOST/gradmill >secrets/store
#   printf %s s3://BUCKET/blobs >secrets/blobs
#   printf %s ... >secrets/AWS_ACCESS_KEY_ID    # likewise AWS_SECRET_ACCESS_KEY, AWS_REGION and any AWS_ENDPOINT_URL
#   kubectl create secret generic gradmill-brokers --from-file=secrets
#   kubectl apply -f brokers.yaml
#
# With --open, every pod that reaches the service may work, and so read jobs' data. --closed serves only members.
# Only the active broker listens, so the service routes to it: --broker tcp://gradmill-broker:7700
#
# The standby is never Ready, so a PodDisruptionBudget would block every drain and a rolling update would stall.
# To upgrade, apply the new image, delete the pod that is not Ready, wait until its log says "standby", and
# delete the other one.
apiVersion: v1
kind: Service
metadata:
  name: gradmill-broker
spec:
  selector: {app: gradmill-broker}
  ports:
    - {name: control, port: 7700}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gradmill-broker
spec:
  replicas: 2
  serviceName: gradmill-broker
  podManagementPolicy: Parallel # the standby is never Ready, so do not wait for it
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: gradmill-broker}
  template:
    metadata:
      labels: {app: gradmill-broker}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001}
      affinity: # so that one node's drain or failure does not take both
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: gradmill-broker}
      containers:
        - name: broker
          image: registry.example.org/gradmill:0.1.0 # your copy
          command: [sh, -euc]
          args:
            - |
              umask 077 # the mounted secret is group-readable, and gradmill refuses such a key
              rm -f own.key # fsGroup has made the previous copy group-readable too
              cat /market/broker.key >own.key
              [ ! -e state/log/log.key ] || chmod 600 state/log/log.key
              exec gradmill broker --key own.key --house /market/house.key.pub --listen tcp://0.0.0.0:7700 \
                  --dir state --blobs "$BLOBS" --standby --open
          workingDir: /home/gradmill/broker
          env:
            - name: GRADMILL_STORE # an option would show its password in the process list
              valueFrom: {secretKeyRef: {name: gradmill-brokers, key: store}}
            - name: BLOBS
              valueFrom: {secretKeyRef: {name: gradmill-brokers, key: blobs}}
            - name: AWS_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: gradmill-brokers, key: AWS_ACCESS_KEY_ID}}
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom: {secretKeyRef: {name: gradmill-brokers, key: AWS_SECRET_ACCESS_KEY}}
            - name: AWS_REGION
              valueFrom: {secretKeyRef: {name: gradmill-brokers, key: AWS_REGION, optional: true}}
            - name: AWS_ENDPOINT_URL
              valueFrom: {secretKeyRef: {name: gradmill-brokers, key: AWS_ENDPOINT_URL, optional: true}}
          readinessProbe:
            tcpSocket: {port: 7700}
            periodSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: "1", memory: 1Gi}
          volumeMounts:
            - {name: state, mountPath: /home/gradmill/broker}
            - {name: market, mountPath: /market}
      volumes:
        - name: market
          secret: {secretName: gradmill-brokers, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
