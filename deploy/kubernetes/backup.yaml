apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: vivarium-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 50Gi
---
# The containers run in order, so old backups are deleted only after a new one has been verified.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: vivarium-backup
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels:
            app.kubernetes.io/name: vivarium-backup
            vivarium-client: "true"
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          initContainers:
            - name: backup
              image: vivarium
              args: [backup, --url, "http://vivarium:4000", --out, /backups/$(POD_NAME).backup]
              env:
                - name: POD_NAME
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.name
                - name: VIVARIUM_KEY
                  valueFrom:
                    secretKeyRef:
                      name: vivarium
                      key: admin-key
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
            - name: verify
              image: vivarium
              args: [backup, verify, /backups/$(POD_NAME).backup]
              env:
                - name: POD_NAME
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.name
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
          containers:
            - name: prune
              image: busybox:1.37
              command: [find, /backups, -maxdepth, "1", -name, "vivarium-backup-*", -mtime, "+14", -print, -exec, rm, "{}", +]
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: vivarium-backups
