# A cluster of three members. docs/guides/containers.md shows how to build the image and create the Secret `shop`.

# Members discover each other through this Service. No pod is ready before they have, so it includes unready pods.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: shop }
  ports:
    - { name: dhlrs, port: 7421, targetPort: dhlrs }
---
# Clients use this Service, which routes only to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: shop-http
spec:
  selector: { app: shop }
  ports:
    - { name: http, port: 7480, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: shop }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  serviceName: shop
  replicas: 3
  # The default would wait for the first pod to be ready, which needs the other two. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      # Longer than the preStop hook and --drain-timeout together.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      # One member per machine. Remove this to try the file on fewer than three machines.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: shop }
      containers:
        - name: shop
          # Put the name of your registry in front.
          image: dhlrs:0.2.0
          # `command` would replace the init of the image.
          args:
            - dhlrs
            - serve
            - --cluster=shop
            - --peer=shop:7421
            - --data=/data
            - --keep-history=7d
            - --require-auth
            - --http=0.0.0.0:7480
            - --http-plain
            - --http-tokens=/run/dhlrs/tokens
            - --drain-timeout=50s
          env:
            - name: DHLRS_SECRET
              valueFrom:
                secretKeyRef: { name: shop, key: secret }
            # The key exists only while you rotate the secret.
            - name: DHLRS_OTHER_SECRET
              valueFrom:
                secretKeyRef: { name: shop, key: other-secret, optional: true }
            # For `kubectl exec shop-0 -- dhlrs status`.
            - name: DHLRS_URL
              value: ws://127.0.0.1:7421
          ports:
            - { name: dhlrs, containerPort: 7421 }
            - { name: http, containerPort: 7480 }
          # Allows 10 minutes to load the data.
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          # /healthz needs no quorum, so losing the quorum restarts no pod.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 6
            failureThreshold: 12
          # One election is too short to fail three probes.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          # SIGTERM closes the HTTP port at once, so first let the Service stop routing to this pod.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          # Each member keeps the whole store in memory, and refuses new data at about half of this limit. Raise the
          # request and the limit together as the store grows.
          resources:
            requests: { cpu: 250m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tokens, mountPath: /run/dhlrs, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tokens
          secret:
            secretName: shop
            # dhlrs refuses the default, 0644.
            defaultMode: 0440
            items:
              - { key: tokens, path: tokens }
        # Large HTTP responses and backups are buffered in temporary files.
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        # The history needs room for all writes of the time in --keep-history.
        resources:
          requests: { storage: 1Gi }
