# Three nodes with a nightly backup. docs/operating/deployment.md makes the Secret `vivarium` and names your image in an overlay.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - statefulset.yaml
  - services.yaml
  - disruption-budget.yaml
  - network-policy.yaml
  - backup.yaml
images:
  - name: vivarium
    newTag: 0.5.0
