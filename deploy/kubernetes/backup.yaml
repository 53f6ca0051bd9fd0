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
# Old backups are deleted only after a new one has been verified. The key has the role @backup: see
# docs/operating/deployment.md.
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
          containers:
            - name: backup
              image: vivarium
              args: [backup, --url, "http://vivarium:4000", --out, /backups, --keep, "14"]
              env:
                - name: VIVARIUM_KEY
                  valueFrom:
                    secretKeyRef:
                      name: vivarium-backup
                      key: key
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
