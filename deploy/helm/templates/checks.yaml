{{- /* The rules that values.schema.json cannot state, or not with a useful message. */}}

{{- if not .Values.image }}
  {{- fail "image is not set: build one from deploy/Containerfile, push it to your registry, and add --set image=NAME" }}
{{- end }}

{{- if and (eq .Values.placement "zones") (semverCompare "< 1.35.0-0" .Capabilities.KubeVersion.Version) }}
  {{- fail (printf "placement is zones, but Kubernetes %s does not tell pods their zone: use 1.35 or later, or add --set placement=nodes" .Capabilities.KubeVersion.Version) }}
{{- end }}

{{- if and .Values.backup.url .Values.backup.claim }}
  {{- fail "backup.url and backup.claim are both set: choose one place for the backups" }}
{{- end }}

{{- /* The message does not repeat the key, which may be a secret one. */}}
{{- range .Values.backup.recipients }}
  {{- if not (regexMatch "^age1[a-z0-9]+$" .) }}
    {{- fail "backup.recipients takes the public keys that flotilla backup keygen prints, which begin with age1" }}
  {{- end }}
{{- end }}

{{- $names := dict }}
{{- $ports := dict "8379" "the gateways' own API" }}
{{- $served := dict }}
{{- range .Values.applications }}
  {{- if has .name (list "admin" "backup" "client" "gateway" "scheduler" "store") }}
    {{- fail (printf "applications: the cluster itself uses the name %s: choose another" .name) }}
  {{- end }}
  {{- if hasKey $names .name }}
    {{- fail (printf "applications: %s is listed twice: give each application its own name" .name) }}
  {{- end }}
  {{- $_ := set $names .name true }}

  {{- if and .readOnly (not .keyspace) }}
    {{- fail (printf "applications: %s is readOnly, so nobody could write to its keyspace: name an existing one in keyspace" .name) }}
  {{- end }}

  {{- if .etcdPort }}
    {{- $port := toString .etcdPort }}
    {{- $keyspace := .keyspace | default .name }}
    {{- if hasKey $served $keyspace }}
      {{- fail (printf "applications: keyspace %s has port %s already: omit the etcdPort of %s" $keyspace (get $served $keyspace) .name) }}
    {{- end }}
    {{- if hasKey $ports $port }}
      {{- fail (printf "applications: port %s is taken by %s: give %s another etcdPort" $port (get $ports $port) .name) }}
    {{- end }}
    {{- $_ := set $ports $port .name }}
    {{- $_ := set $served $keyspace $port }}
  {{- end }}
{{- end }}
