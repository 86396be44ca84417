{{- $name := "check-no-store-is-dropped" }}
{{- /* An installation may find the volumes of an earlier one. */}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "annotations" $hook }}
{{- $args := list "kubernetes" "check-stores" (printf "--replicas=%v" .Values.store.replicas) -}}
{{ include "flotilla.account" $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [batch], resources: [jobs], verbs: [deletecollection]}
---
# It fails, and Helm changes nothing, if store.replicas would leave a store without its pod.
# Otherwise it deletes the Jobs of earlier revisions, so that those of this revision are sure to run.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
    helm.sh/hook-weight: "1" # after its service account
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    {{- include "flotilla.jobPod" (dict "root" . "name" $name "account" true "isHook" true "args" $args) | nindent 4 }}
