{{- /* The rules that values.schema.json cannot state, or not with a useful message. */}}

{{- /* Helm evaluates no template of a subchart whose condition is false. */}}
{{- if eq (toString .Values.enabled) "false" }}
  {{- fail (printf "enabled is false, which works only in a subchart: add \"condition: %s.enabled\" to the dependency in the parent's Chart.yaml" .Chart.Name) }}
{{- end }}

{{- if not .Values.image }}
  {{- fail "image is not set: build one from deploy/Containerfile, push it to your registry, and add --set image=NAME" }}
{{- end }}

{{- if and (eq .Values.placement "zones") (semverCompare "< 1.35.0-0" .Capabilities.KubeVersion.Version) }}
  {{- fail (printf "placement is zones, but Kubernetes %s does not tell pods their zone: use 1.35 or later, or add --set placement=nodes" .Capabilities.KubeVersion.Version) }}
{{- end }}

{{- range $label, $_ := include "flotilla.labels" "any" | fromYaml }}
  {{- if hasKey ($.Values.podLabels | default dict) $label }}
    {{- fail (printf "podLabels: the chart itself sets %s, and selects its pods by it: leave it out" $label) }}
  {{- end }}
{{- end }}

{{- /*
These are twice the limits with which a store starts. Some settings can lower the need, and then only
the store knows it. A store without a named engine may have pebble.
*/}}
{{- $store := .Values.store }}
{{- $least := eq (toString $store.engine) "badger" | ternary 960 560 }}
{{- $sizes := pick ($store.settings | default dict) "storage.memory-limit" "storage.engine" "storage.memtable-size" "storage.cache-size" "raft-engine.cache-size" "raftstore.store-pending-size" }}
{{- if and (not $sizes) (lt (include "flotilla.mebibytes" $store.memory | int) $least) }}
  {{- fail (printf "store.memory is %s, and a store cannot start with half of that as its limit: give it at least %dMi" $store.memory $least) }}
{{- end }}

{{- range $name := list "backup" "restore" "standby" }}
  {{- $place := get $.Values $name | default dict }}
  {{- if and $place.url $place.claim }}
    {{- fail (printf "%s.url and %s.claim are both set: choose one place for the backups" $name $name) }}
  {{- end }}
{{- end }}

{{- with include "flotilla.restoreSource" . }}
  {{- if eq (trimSuffix "/" .) (or $.Values.backup.url $.Values.backup.claim "" | trimSuffix "/") }}
    {{- fail "backup and restore name the same place, whose backups belong to the earlier cluster: give backup a new url or claim" }}
  {{- end }}
{{- end }}

{{- with include "flotilla.standbySource" . }}
  {{- if include "flotilla.restoreSource" $ }}
    {{- fail "restore and standby are both set, but a standby loads its backup itself: remove one of them" }}
  {{- end }}
  {{- if eq (trimSuffix "/" .) (or $.Values.backup.url $.Values.backup.claim "" | trimSuffix "/") }}
    {{- fail "backup and standby name the same place, whose backups belong to the other cluster: give backup a url or claim of its own" }}
  {{- end }}
{{- end }}

{{- $pair := .Values.pair | default dict }}
{{- if or $pair.authorities $pair.gateways $pair.schedulers }}
  {{- if not (and $pair.authorities $pair.gateways $pair.schedulers) }}
    {{- fail "pair needs authorities, gateways and schedulers: set all three, or none" }}
  {{- end }}
  {{- if contains "PRIVATE KEY" $pair.authorities }}
    {{- fail "pair.authorities has a private key, which a ConfigMap would publish: give only the files ca.pem" }}
  {{- end }}
  {{- if lt (regexFindAll "(?m)^-----BEGIN CERTIFICATE-----" $pair.authorities -1 | len) 2 }}
    {{- fail "pair.authorities needs the CA certificates of both sites, in PEM format: join their files ca.pem" }}
  {{- end }}
  {{- range .Values.applications }}
    {{- if eq .name "standby" }}
      {{- fail "applications: the sites of a pair do not share the name standby: choose another" }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* The messages do not repeat a key, which may be a secret one. */}}
{{- $keyKinds := dict }}
{{- range .Values.backup.recipients }}
  {{- $length := hasPrefix "age1pq1" . | ternary 1959 62 }}
  {{- if not (and (regexMatch "^age1(pq1)?[02-9ac-hj-np-z]+$" .) (eq (len .) $length)) }}
    {{- fail "backup.recipients takes the whole public keys that flotilla backup keygen prints, which begin with age1" }}
  {{- end }}
  {{- $_ := set $keyKinds (toString $length) true }}
{{- end }}
{{- if gt (len $keyKinds) 1 }}
  {{- fail "backup.recipients has post-quantum and X25519 keys, which age cannot combine: use one kind; flotilla backup keygen --x25519 makes the second" }}
{{- end }}

{{- with .Values.backup }}
  {{- if and .recipients .unencrypted }}
    {{- fail "backup.recipients and backup.unencrypted are both set: remove one of them" }}
  {{- end }}
  {{- if and (or .url .claim) (not .recipients) (not .unencrypted) }}
    {{- range $name := list "restore" "standby" }}
      {{- $place := get $.Values $name | default dict }}
      {{- if and (or $place.url $place.claim) $place.identitySecret }}
        {{- fail (printf "%s reads encrypted backups, and this cluster's would not be encrypted: set backup.recipients, or backup.unencrypted=true" $name) }}
      {{- end }}
    {{- end }}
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
