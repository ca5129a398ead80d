# One daemon on each node: docs/INSTALLATION.md, Containers.
#
# A pod uses the daemon of its node with:
#
#   securityContext:
#     supplementalGroups: [GID]  # the number of the group hearsay in the image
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
      dnsPolicy: ClusterFirstWithHostNet
      automountServiceAccountToken: false
      initContainers:
        - name: folders  # a new hostPath belongs to root
          image: hearsay:latest
          command:
            - sh
            - -ec
            - |
              install -d -o _hearsay -g hearsay -m 0700 /var/lib/hearsay
              install -d -o _hearsay -g hearsay -m 0750 /run/hearsay
          securityContext: {runAsUser: 0}
          volumeMounts:
            - {name: state, mountPath: /var/lib/hearsay}
            - {name: socket, mountPath: /run/hearsay}
      containers:
        - name: hearsay
          image: hearsay:latest
          # Joins, and is retried until that succeeds. On a node that has joined already it changes nothing.
          startupProbe:
            exec:
              command: [hearsay, network, join, --token-file, /run/secrets/hearsay/token, --seed, hearsay]
            periodSeconds: 2
            timeoutSeconds: 30
            failureThreshold: 30
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/hearsay}
            - {name: socket, mountPath: /run/hearsay}
            - {name: token, mountPath: /run/secrets/hearsay, readOnly: true}
      volumes:
        - {name: state, hostPath: {path: /var/lib/hearsay, type: DirectoryOrCreate}}
        - {name: socket, hostPath: {path: /run/hearsay, type: DirectoryOrCreate}}
        - {name: token, secret: {secretName: hearsay}}
