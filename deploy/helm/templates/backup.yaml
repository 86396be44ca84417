{{- if or .Values.backup.url .Values.backup.claim }}
{{- /*
The follower remembers what it has written to each path, and stops if that has vanished. So each claim
has its own path. The check keeps one path, because flotilla status expects further checks of every
path that was checked once.
*/}}
{{- $followPath := print "/backups/" .Values.backup.claim }}
{{- $checkPath := "/backups" }}
{{- $follow := list "backup" "follow" (.Values.backup.url | default $followPath) "--compare" "--must-exist" }}
{{- range .Values.backup.recipients }}
  {{- $follow = append $follow (print "--recipient=" .) }}
{{- end }}
{{- if .Values.backup.unencrypted }}
  {{- $follow = append $follow "--unencrypted" }}
{{- end }}
{{- $check := list "backup" "check" (.Values.backup.url | default $checkPath) (printf "--keep=%v" .Values.backup.keep) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: backup, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: 1
  serviceName: backup
  # Otherwise a corrected template would not replace a pod that keeps failing.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "flotilla.labels" "backup" }}
  template:
    {{- include "flotilla.backupPod" (dict "root" . "name" "backup" "args" $follow "path" $followPath "hasClaim" true) | nindent 4 }}
  volumeClaimTemplates:
    {{- include "flotilla.claim" .Values.backup | nindent 4 }}
---
# It prunes and verifies the backups. flotilla status shows the result.
apiVersion: batch/v1
kind: CronJob
metadata: {name: backup-check, namespace: {{ quote .Release.Namespace }}}
spec:
  schedule: {{ toJson .Values.backup.checkSchedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      # A Job keeps its template, so a check that cannot start would block all later checks.
      activeDeadlineSeconds: {{ mul (.Values.backup.checkDeadlineHours | default 23) 3600 }}
      template:
        {{- include "flotilla.backupPod" (dict "root" . "name" "backup-check" "args" $check "path" $checkPath "hasClaim" false) | nindent 8 }}
{{- end }}
