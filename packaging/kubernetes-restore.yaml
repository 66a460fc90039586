# The volume of the member shop-0, and a pod for restoring a backup into it. docs/guides/containers.md has the steps.

# The StatefulSet finds this claim by its name. Copy any changes from its `volumeClaimTemplates`.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-shop-0
  labels: { app: shop }
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: v1
kind: Pod
metadata:
  name: shop-restore
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: restore
      # Put the name of your registry in front.
      image: dhlrs:0.2.0
      command: [sleep, infinity]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: data, mountPath: /data }
  volumes:
    - name: data
      persistentVolumeClaim: { claimName: data-shop-0 }
