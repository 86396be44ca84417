{{- if include "flotilla.standbySource" . }}
{{- $standby := .Values.standby }}
{{- $args := list "standby" "follow" ($standby.url | default "/backups") "--wait" }}
{{- $args = concat $args (include "flotilla.sourceFlags" $standby | fromJsonArray) -}}
# The follower keeps its position in the cluster, so its pod can run anywhere. A second pod waits for
# the first to stop. The commands of flotilla standby work in the pod, which is an administrator.
apiVersion: apps/v1
kind: Deployment
metadata: {name: standby, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: 1
  # A claim may be one that only a single node can mount.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ include "flotilla.labels" "standby" }}
  template:
    {{- include "flotilla.podMetadata" (list . "standby") | nindent 4 }}
    spec:
      {{- include "flotilla.bucketAccount" $standby | nindent 6 }}
      {{- include "flotilla.pod" . | nindent 6 }}
      containers:
        - name: standby
          {{- include "flotilla.backupContainer" (list . $standby "admin" $args) | nindent 10 }}
            {{- include "flotilla.sourceMounts" $standby | trim | nindent 12 }}
      volumes:
        {{- include "flotilla.backupVolumes" (list . $standby "admin") | nindent 8 }}
        - {name: data, emptyDir: {}}
        {{- include "flotilla.identityVolume" $standby | trim | nindent 8 }}
{{- end }}
