# A daemon in each pod of an application, for clusters that allow neither hostPath nor hostNetwork:
# docs/use/OTHER-SYSTEMS.md. It needs Kubernetes 1.29 or later.
apiVersion: v1
kind: ConfigMap
metadata:
  name: hearsay-sidecar
data:
  00-rights.toml: |
    # To limit the application to its topics, name its uid: docs/operate/ACCESS-CONTROL.md, Allow lists.
    #[[api.account]]
    #users = [10001]
    #read = ["orders/*"]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 1
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      terminationGracePeriodSeconds: 60  # the time that your jobs need to finish, and 10 for the daemon
      automountServiceAccountToken: false
      securityContext:
        supplementalGroups: [999]  # the group of the socket
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: hearsay
          image: hearsay:0.7.0
          restartPolicy: Always  # this makes it a sidecar, which starts before the application and stops after it
          # The application starts once this has succeeded. After --seed, name a host or a Service of your network.
          startupProbe:
            exec:
              command: [hearsay, network, join, --token-file, /run/secrets/hearsay/token, --seed, hearsay]
            periodSeconds: 2
            timeoutSeconds: 30
            failureThreshold: 30
          livenessProbe:
            exec:
              command: [hearsay, key, show]
            periodSeconds: 10
            timeoutSeconds: 5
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
      containers:
        - name: app
          image: your-application:latest
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001  # the daemon lets the uids 0 and 998 do everything
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /run/hearsay, readOnly: true}
      volumes:
        - {name: state, emptyDir: {}}
        - {name: socket, emptyDir: {medium: Memory}}
        - {name: config, configMap: {name: hearsay-sidecar}}
        - {name: token, secret: {secretName: hearsay-sidecar}}
