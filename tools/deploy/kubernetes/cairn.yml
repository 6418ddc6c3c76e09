# Three masters and their replicas: kubectl apply -f tools/deploy/kubernetes/cairn.yml
#
# No registry has the image. Build it (docker build -t cairn:0.8.0 .) and load it into the cluster's machines, for example with
# `kind load docker-image` or `minikube image load`; or push it to your own registry and change both `image:` lines.
#
# Each pod announces its name in the headless service, so the pods find each other again even if all addresses change together.
# The job makes the cluster once.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cairn
data:
  node.conf: |
    cluster-enabled yes
    dir /data
    protected-mode no
    metrics-port 9121
    metrics-bind *
    shutdown-on-sigterm failover
---
apiVersion: v1
kind: Service
metadata:
  name: cairn
  labels: {app: cairn}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: cairn}
  ports:
    - {name: client, port: 6379}
    - {name: bus, port: 16379}
    - {name: metrics, port: 9121}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: cairn}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
spec:
  serviceName: cairn
  replicas: 6
  podManagementPolicy: Parallel
  # A rolling update stops one pod at a time. A master hands over to its replica first (shutdown-on-sigterm above).
  minReadySeconds: 10
  selector: {matchLabels: {app: cairn}}
  template:
    metadata:
      labels: {app: cairn}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9121"}
    spec:
      terminationGracePeriodSeconds: 120
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999, runAsNonRoot: true}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: cairn}}}
      containers:
        - name: cairn
          image: cairn:0.8.0
          imagePullPolicy: IfNotPresent
          args: [/etc/cairn/node.conf, --cluster-announce-hostname, "$(POD_NAME).cairn"]
          env: [{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          ports: [{containerPort: 6379}, {containerPort: 16379}, {containerPort: 9121}]
          # A long recovery is not a failure: the start may take an hour.
          startupProbe: {exec: {command: [sh, -c, "redis-cli PING | grep -q PONG"]}, periodSeconds: 5, failureThreshold: 720}
          livenessProbe: {exec: {command: [redis-cli, PING]}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /health/ready, port: 9121}, periodSeconds: 5}
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/cairn/node.conf, subPath: node.conf}
      volumes:
        - {name: settings, configMap: {name: cairn}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: cairn-create
spec:
  backoffLimit: 20
  template:
    spec:
      restartPolicy: OnFailure
      securityContext: {runAsUser: 999, runAsGroup: 999, runAsNonRoot: true}
      containers:
        - name: create
          image: cairn:0.8.0
          imagePullPolicy: IfNotPresent
          # redis-cli hands over addresses, so the names are looked up here.
          command: [sh, -c]
          args:
            - |
              set --
              for i in 0 1 2 3 4 5; do
                  until address=$(getent hosts cairn-$i.cairn | cut -d' ' -f1) && [ -n "$address" ]; do sleep 1; done
                  set -- "$@" "$address:6379"
              done
              exec create-cluster 1 "$@"
