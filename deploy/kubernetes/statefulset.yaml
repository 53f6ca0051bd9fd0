apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vivarium
spec:
  # VIVARIUM_JOIN lists every replica.
  replicas: 3
  serviceName: vivarium-peers
  # No node is ready before the others run, so they cannot start in order.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: vivarium
  template:
    metadata:
      labels:
        app.kubernetes.io/name: vivarium
    spec:
      automountServiceAccountToken: false
      # Their variables would begin with VIVARIUM_ too.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: vivarium
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: vivarium
      containers:
        - name: vivarium
          image: vivarium
          args: [serve]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Both IPv6 and IPv4.
            - name: VIVARIUM_LISTEN
              value: "[::]:4000"
            - name: VIVARIUM_CLUSTER_LISTEN
              value: "[::]:4100"
            - name: VIVARIUM_ADVERTISE
              value: $(POD_NAME).vivarium-peers:4100
            - name: VIVARIUM_JOIN
              value: vivarium-0.vivarium-peers:4100,vivarium-1.vivarium-peers:4100,vivarium-2.vivarium-peers:4100
            - name: VIVARIUM_TOKEN_FILE
              value: /run/secrets/vivarium/token
            - name: VIVARIUM_ADMIN_KEY_FILE
              value: /run/secrets/vivarium/admin-key
            # TLS ends at an Ingress or a Gateway: add its host name below. Prometheus asks for the pod's address.
            - name: VIVARIUM_BEHIND_PROXY
              value: "1"
            - name: VIVARIUM_HOSTS
              value: vivarium,vivarium.$(NAMESPACE),vivarium.$(NAMESPACE).svc,vivarium.$(NAMESPACE).svc.cluster.local,$(POD_IP)
            - name: VIVARIUM_LOG
              value: json
          ports:
            - name: http
              containerPort: 4000
            - name: peers
              containerPort: 4100
          # Succeeds while the folder opens or waits for its cluster, so no startup probe is needed.
          livenessProbe:
            httpGet:
              path: /health/live
              port: http
            timeoutSeconds: 5
            failureThreshold: 6
          # A pod on a new volume is ready once it votes and every shard has its replicas. Rolling updates and the
          # disruption budget wait for that, so keep this probe on this path.
          readinessProbe:
            httpGet:
              path: /health/ready
              port: http
            periodSeconds: 5
            timeoutSeconds: 4
          lifecycle:
            # The Service stops sending new connections before the node stops taking them.
            preStop:
              sleep:
                seconds: 5
          resources:
            requests:
              cpu: 500m
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: secrets
              mountPath: /run/secrets/vivarium
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: secrets
          secret:
            secretName: vivarium
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
