{{- $metadata := dict "name" "rollout" "namespace" .Release.Namespace }}
{{- $pod := include "flotilla.jobPod" (dict "root" . "name" "rollout" "account" true "args" (list "kubernetes" "rollout" "$(POD)")) }}
{{- $schedulers := include (print .Template.BasePath "/scheduler.yaml") . }}
{{- $stores := include (print .Template.BasePath "/store.yaml") . -}}
{{ include "flotilla.account" $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [scheduler, store]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
    resourceNames:
      - scheduler-0
      - scheduler-1
      - scheduler-2
      {{- range until (int .Values.store.replicas) }}
      - store-{{ . }}
      {{- end }}
---
# It replaces the outdated schedulers and stores, each when it can stop. It is not a hook, because
# that may take longer than Helm waits for one.
apiVersion: batch/v1
kind: Job
metadata:
  name: rollout-{{ include "flotilla.jobSuffix" (list . $pod $schedulers $stores) }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "flotilla.labels" "rollout" }}
spec:
  backoffLimit: 2
  template: {{- $pod | nindent 4 }}
