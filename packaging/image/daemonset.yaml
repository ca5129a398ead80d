# One daemon on each node: docs/start/INSTALLATION.md, Containers.
#
# A pod uses the daemon of its node with:
#
#   securityContext:
#     runAsUser: 10001  # the daemon lets the uids 0 and 998 do everything
#     supplementalGroups: [999]
#   containers:
#     - volumeMounts: [{name: hearsay, mountPath: /run/hearsay, readOnly: true}]
#   volumes:
#     - {name: hearsay, hostPath: {path: /run/hearsay, type: Directory}}
apiVersion: v1
kind: Service
metadata:
  name: hearsay  # resolves to all daemons, which find each other by it without multicast
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: hearsay}
  ports: [{port: 4327, protocol: UDP}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hearsay
data:
  00-rights.toml: |
    # To limit an application to its topics, name its uid: docs/operate/ACCESS-CONTROL.md, Allow lists.
    #[[api.account]]
    #users = [10001]
    #read = ["orders/*"]
    #publish = ["invoices/*"]
---
# GKE starts a pod of a critical priority class only in a namespace that has a quota for that class.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: hearsay
spec:
  hard: {pods: 1G}  # no real limit, since other pods of this class in the namespace count too
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: hearsay
spec:
  selector:
    matchLabels: {app: hearsay}
  template:
    metadata:
      labels: {app: hearsay}
    spec:
      hostNetwork: true
      # At a graceful shutdown of the node, critical pods stop after the others, so workers can finish their jobs.
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 30  # a queue's last holder needs 10 to hand its jobs over
      dnsPolicy: ClusterFirstWithHostNet
      automountServiceAccountToken: false
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: folders  # a new hostPath belongs to root
          image: hearsay:0.7.0
          command:
            - sh
            - -ec
            - |
              install -d -o 998 -g 999 -m 0700 /var/lib/hearsay
              install -d -o 998 -g 999 -m 0750 /run/hearsay
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE, FOWNER]}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
          volumeMounts:
            - {name: state, mountPath: /var/lib/hearsay}
            - {name: socket, mountPath: /run/hearsay}
      containers:
        - name: hearsay
          image: hearsay:0.7.0
          # Joins, and is retried until that succeeds. On a node that has joined already it changes nothing.
          startupProbe:
            exec:
              command: [hearsay, network, join, --token-file, /run/secrets/hearsay/token, --seed, hearsay]
            periodSeconds: 2
            timeoutSeconds: 30
            failureThreshold: 30
          # Whether the daemon answers. The state of the network is no reason to restart it.
          livenessProbe: &answers
            exec:
              command: [hearsay, key, show]
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe: *answers
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            runAsNonRoot: true
            runAsUser: 998
            runAsGroup: 999
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/hearsay}
            - {name: socket, mountPath: /run/hearsay}
            - {name: config, mountPath: /etc/hearsay/conf.d, readOnly: true}
            - {name: token, mountPath: /run/secrets/hearsay, readOnly: true}
      volumes:
        - {name: state, hostPath: {path: /var/lib/hearsay, type: DirectoryOrCreate}}
        - {name: socket, hostPath: {path: /run/hearsay, type: DirectoryOrCreate}}
        - {name: config, configMap: {name: hearsay}}
        - {name: token, secret: {secretName: hearsay}}
