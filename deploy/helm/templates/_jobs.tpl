{{/*
The template of a Job's pod, which runs one command as the administrator. It takes root, name and
args, and may take isHook. With account, the pod gets the service account of its name.
*/}}
{{- define "flotilla.jobPod" -}}
{{ include "flotilla.podMetadata" (list .root .name) }}
spec:
  restartPolicy: Never
  {{- if .account }}
  serviceAccountName: {{ .name }}
  {{- else }}
  automountServiceAccountToken: false
  {{- end }}
  {{- include "flotilla.pod" .root | nindent 2 }}
  containers:
    - name: {{ .name }}
      {{- include "flotilla.container" (list .root (dict "cpu" "50m" "memory" "256Mi")) | nindent 6 }}
      args:
        {{- range .args }}
        - {{ toJson . }}
        {{- end }}
      env:
        - name: POD
          valueFrom:
            fieldRef: {fieldPath: metadata.name}
        - {name: FLOTILLA_SCHEDULER, value: "{{ include "flotilla.schedulers" .root }}"}
        {{- include "flotilla.certificateVariables" "admin" | nindent 8 }}
      volumeMounts:
        {{- include "flotilla.certificateMount" "admin" | nindent 8 }}
  volumes:
    {{- include "flotilla.certificateVolume" (list .root "admin") | nindent 4 }}
        {{- if and .isHook .root.Values.certManager.issuerRef }}
        optional: true # cert-manager writes it only after the first hook
        {{- end }}
{{- end }}

{{/*
A Job cannot change, and runs once. So its name ends with a hash of all that should start it again.
The revision does that at each helm upgrade. Argo CD has no revisions, and relies on the rest.
A rollback returns to an earlier name, so the hook in check-stores.yaml deletes the earlier Jobs.
*/}}
{{- define "flotilla.jobSuffix" -}}
{{ append (rest .) (first .).Release.Revision | toJson | sha256sum | trunc 8 }}
{{- end }}

{{/* A service account, bound to the role of its name. It takes the metadata of both. */}}
{{- define "flotilla.account" -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .name }}, namespace: {{ quote .namespace }}}
{{- end }}
