package containers

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

func needPrograms(t *testing.T, names ...string) {
	if os.Getenv("FLOTILLA_BIN") == "" {
		t.Skip("run make campaign NAME=chart")
	}
	for _, name := range names {
		_, err := exec.LookPath(name)
		require.NoError(t, err, "tests/containers/doc.go says how to install it")
	}
}

// render returns the output of helm template, which contacts no cluster.
func render(t *testing.T, values string, flags ...string) (string, error) {
	needPrograms(t, "helm")
	helm := exec.Command("helm", "template", "flotilla", filepath.Join(repository, "deploy/helm"), "--kube-version=1.35.0", "--values=-")
	helm.Args, helm.Stdin = append(helm.Args, flags...), strings.NewReader(values)
	helm.Env = []string{"HOME=" + t.TempDir()}
	out, err := helm.CombinedOutput()
	return string(out), err
}

var source = regexp.MustCompile(`(?m)^---\n# Source: .*\n`)

func renderDocuments(t *testing.T, values string, flags ...string) (all []string) {
	out, err := render(t, values, flags...)
	require.NoError(t, err, out)
	for _, document := range source.Split(out, -1)[1:] {
		all = append(all, strings.TrimSpace(document)+"\n")
	}
	return all
}

// The chart checks only the form of these public keys.
const x25519Key = "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq"

var postQuantumKey = "age1pq1" + strings.Repeat("q", 1952)

// The texts in these values would break a template that does not quote them.
const unusualValues = `
image: "registry.example.com:5000/flotilla@sha256:0123"
imagePullSecrets: ["123"]
nodeSelector: {pool: "true"}
tolerations: [{key: "a: b", operator: Exists}]
podAnnotations: {a: "x\ny: #"}
podLabels: {team: "1"}
priorityClassName: "null"
clusterName: "123"
restore: {claim: "1", identitySecret: "true", flags: ["--prefix=$(POD): #"]}
placement: anywhere
applications: [{name: "123", etcdPort: 65535}, {name: "true", keyspace: "123", readOnly: true}]
store: {replicas: 12, cpu: 1.5, memory: 3Gi, storageClass: "1e3", settings: {a: "x\ny: $(POD) #", b: 10000000, c: false}}
backup: {url: "s3://b/p?endpoint=https://h&x=$(POD)", envSecret: "no", serviceAccount: "1", recipients: [` + x25519Key + `]}
`

func TestChartKeepsTextAsText(t *testing.T) {
	all := renderDocuments(t, unusualValues, "--namespace=123")
	schemas := kubernetesSchemas(t)
	var args []string
	for _, document := range all {
		require.NoError(t, validate(schemas, document), document)
		var o object
		require.NoError(t, yaml.Unmarshal([]byte(document), &o))
		for _, c := range o.Spec.Template.Spec.Containers {
			args = append(args, c.Args...)
		}
	}
	require.Subset(t, args, []string{
		"--set=a=x\ny: $$(POD) #", "--set=b=10000000", "--set=c=false", "--set=storage.memory-limit=1536MiB",
		"s3://b/p?endpoint=https://h&x=$$(POD)", "--recipient=" + x25519Key, "--replicas=12", "--prefix=$$(POD): #",
		"--set=etcd.advertise-client-urls=123=https://gateway.123.svc:65535",
	})
}

func TestChartKeepsBackupsEncrypted(t *testing.T) {
	const standby = `image: flotilla
standby: {url: "s3://east", identitySecret: key}
backup: {url: "s3://west", %s}`
	for backup, want := range map[string]string{
		"recipients: [" + postQuantumKey + "]": "--recipient=" + postQuantumKey,
		"unencrypted: true":                    "--unencrypted",
	} {
		out, err := render(t, fmt.Sprintf(standby, backup))
		require.NoError(t, err, out)
		require.Contains(t, out, want)
	}

	for values, want := range map[string]string{
		fmt.Sprintf(standby, ""): "standby reads encrypted backups",
		fmt.Sprintf(standby, "recipients: ["+postQuantumKey+", "+x25519Key+"]"):           "age cannot combine",
		fmt.Sprintf(standby, "recipients: ["+postQuantumKey[:1000]+"]"):                   "the whole public keys",
		fmt.Sprintf(standby, "unencrypted: true, recipients: ["+x25519Key+"]"):            "remove one of them",
		`{image: flotilla, restore: {claim: a, identitySecret: key}, backup: {claim: b}}`: "restore reads encrypted backups",
	} {
		out, err := render(t, values)
		require.Error(t, err, want)
		require.Contains(t, out, want)
	}
}

func TestChartRejectsBadValues(t *testing.T) {
	for values, want := range map[string]string{
		`stores: {replicas: 6}`:                                                             "'stores' not allowed",
		`store: {replicas: 2}`:                                                              "/store/replicas",
		`store: {engine: rocksdb}`:                                                          "'pebble', 'badger'",
		`store: {memory: 4GB}`:                                                              "/store/memory",
		`store: {settings: {log: {level: debug}}}`:                                          "/store/settings/log",
		`scheduler: {replicas: 5}`:                                                          "'replicas' not allowed",
		`backup: {url: /mnt/backups}`:                                                       "s3://",
		`backup: {url: "s3://b", claim: c}`:                                                 "choose one place",
		`backup: {recipients: [AGE-SECRET-KEY-1SECRET]}`:                                    "public keys",
		`restore: {url: "s3://b", claim: c}`:                                                "choose one place",
		`{restore: {url: "s3://b/p/"}, backup: {url: "s3://b/p"}}`:                          "give backup a new url",
		`{restore: {claim: c}, backup: {claim: c}}`:                                         "give backup a new url",
		`standby: {url: /mnt/backups}`:                                                      "s3://",
		`standby: {url: "s3://b", claim: c}`:                                                "choose one place",
		`{standby: {url: "s3://b/p/"}, backup: {url: "s3://b/p"}}`:                          "claim of its own",
		`{standby: {claim: c}, restore: {claim: d}}`:                                        "remove one of them",
		`podLabels: {app.kubernetes.io/name: x}`:                                            "the chart itself sets",
		`clusterName: a b`:                                                                  "/clusterName",
		`enabled: false`:                                                                    "condition: flotilla.enabled",
		`certManager: {issuerRef: {kind: Issuer}}`:                                          "'name'",
		`applications: [{name: "a b"}]`:                                                     "/applications/0/name",
		`applications: [{name: a, etcd: true}]`:                                             "'etcd' not allowed",
		`applications: [{name: backup}]`:                                                    "the cluster itself uses the name",
		`applications: [{name: a}, {name: a}]`:                                              "listed twice",
		`applications: [{name: a, readOnly: true}]`:                                         "nobody could write",
		`applications: [{name: a, etcdPort: 8379}]`:                                         "taken by the gateways",
		`applications: [{name: a, etcdPort: 8380}, {name: b, etcdPort: 8380}]`:              "taken by a",
		`applications: [{name: a, etcdPort: 8380}, {name: b, keyspace: a, etcdPort: 8381}]`: "has port 8380 already",
	} {
		out, err := render(t, values, "--set=image=flotilla")
		require.Error(t, err, values)
		require.Contains(t, out, want)
		require.NotContains(t, out, "1SECRET")
	}

	out, _ := render(t, "")
	require.Contains(t, out, "image is not set")
	out, _ = render(t, "image: flotilla", "--kube-version=1.34.3-eks-1")
	require.Contains(t, out, "--set placement=nodes")
}

// Argo CD renders each version of the values as the first revision.
func TestChartRenamesTheRolloutForEachChangeOfAServer(t *testing.T) {
	job := regexp.MustCompile(`name: rollout-\w+`)
	names := make(map[string]bool)
	for _, values := range []string{"", "", "store: {cpu: 2}", "scheduler: {cpu: 2}"} {
		out, err := render(t, values, "--set=image=flotilla")
		require.NoError(t, err, out)
		names[job.FindString(out)] = true
	}
	require.Len(t, names, 3)
}

// podTemplates returns the template of each workload, by the role of its pods.
func podTemplates(t *testing.T, values string) map[string]podTemplate {
	all := make(map[string]podTemplate)
	for _, document := range renderDocuments(t, values, "--set=image=flotilla") {
		var o object
		require.NoError(t, yaml.Unmarshal([]byte(document), &o))
		for _, template := range []podTemplate{o.Spec.Template, o.Spec.JobTemplate.Spec.Template} {
			if role, is := template.Metadata.Labels["app.kubernetes.io/component"].(string); is {
				all[role] = template
			}
		}
	}
	return all
}

func TestChartGivesEveryPodTheSharedValues(t *testing.T) {
	const shared = "podAnnotations: {a: b}\npodLabels: {c: d}\npriorityClassName: high\nfixedUser: false\nbackup: {claim: new}\n"
	all := podTemplates(t, shared+"applications: [{name: shop}]")
	maps.Copy(all, podTemplates(t, shared+"restore: {claim: old}"))
	maps.Copy(all, podTemplates(t, shared+"standby: {claim: other}"))

	require.Len(t, all, 10)
	for role, template := range all {
		require.Equal(t, map[string]string{"a": "b"}, template.Metadata.Annotations, role)
		require.Equal(t, "d", template.Metadata.Labels["c"], role)
		require.Equal(t, "high", template.Spec.PriorityClassName, role)
		require.Zero(t, template.Spec.SecurityContext.RunAsUser, role)
	}
}

func TestChartRendersTheFollower(t *testing.T) {
	const applications = "applications: [{name: shop}]\n"
	const values = applications + `standby: {url: "s3://b/p?x=$(POD)", envSecret: "1", identitySecret: "true", flags: ["--rate-limit=0"]}`
	schemas := kubernetesSchemas(t)
	for _, document := range renderDocuments(t, values, "--set=image=flotilla") {
		require.NoError(t, validate(schemas, document), document)
	}

	pods := podTemplates(t, values)
	require.Equal(t, []string{"standby", "follow", "s3://b/p?x=$$(POD)", "--wait", "--identity=/etc/flotilla/identity/backup.key", "--rate-limit=0"},
		pods["standby"].Spec.Containers[0].Args)
	require.Contains(t, pods["applications"].Spec.Containers[0].Args, "--standby")

	// The values of an earlier chart lack standby, and its image lacks the flag.
	pods = podTemplates(t, applications+"standby: null")
	require.NotContains(t, pods, "standby")
	require.NotContains(t, pods["applications"].Spec.Containers[0].Args, "--standby")
}

func TestChartPairsOnlyTheServersAndApplications(t *testing.T) {
	const authority = `-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n`
	const values = `
applications: [{name: "1", etcdPort: 8380}, {name: reports, keyspace: "1", readOnly: true}]
backup: {claim: own}
standby: {claim: other}
pair: {authorities: "%s", gateways: [kv.west], schedulers: [%s]}`
	paired := fmt.Sprintf(values, authority+authority, "pd.west:2379")

	schemas := kubernetesSchemas(t)
	for _, document := range renderDocuments(t, paired, "--set=image=flotilla") {
		require.NoError(t, validate(schemas, document), document)
	}
	for role, pod := range podTemplates(t, paired) {
		hasFlag := slices.Contains(pod.Spec.Containers[0].Args, "--set=security.pair-ca-path=/etc/flotilla/pair/ca.pem")
		require.Equal(t, role == "scheduler" || role == "store" || role == "gateway", hasFlag, role)
	}

	var files struct{ Data map[string]string }
	document := renderDocuments(t, paired, "--set=image=flotilla", "--namespace=east", "--show-only=templates/pair.yaml")[0]
	require.NoError(t, yaml.Unmarshal([]byte(document), &files))
	require.Contains(t, files.Data["reports.client.toml"], "gateways = [\"https://gateway.east.svc:8380\"]\nkeyspace = \"1\"\n")
	require.Equal(t, "schedulers = [\"pd.west:2379\"]\ngateways = [\"https://kv.west:8380\"]\n", files.Data["1.other-site.toml"])

	for values, want := range map[string]string{
		fmt.Sprintf(values, authority, "pd.west:2379"):                                                "of both sites",
		fmt.Sprintf(values, authority+authority, ""):                                                  "all three",
		fmt.Sprintf(values, authority+authority, "pd.west"):                                           "/pair/schedulers/0",
		fmt.Sprintf(values, authority+authority+"-----BEGIN PRIVATE KEY-----1SECRET", "pd.west:2379"): "has a private key",
	} {
		out, err := render(t, values, "--set=image=flotilla")
		require.Error(t, err, want)
		require.Contains(t, out, want)
		require.NotContains(t, out, "1SECRET")
	}
	require.Contains(t, podTemplates(t, "pair: null"), "store", "the values of an earlier chart lack pair")
}

// A check whose pod cannot start must end before the next night's check is due.
func TestChartEndsAStuckCheck(t *testing.T) {
	var check object
	document := renderDocuments(t, "{image: flotilla, backup: {claim: c}}", "--show-only=templates/backup.yaml")[1]
	require.NoError(t, yaml.Unmarshal([]byte(document), &check))
	require.Equal(t, 23*60*60, check.Spec.JobTemplate.Spec.ActiveDeadlineSeconds)
}

func TestChartRejectsExactlyTheMemoryThatAStoreRejects(t *testing.T) {
	for _, engine := range []string{"pebble", "badger"} {
		for _, mib := range []int{559, 560, 959, 960} {
			check := exec.Command(os.Getenv("FLOTILLA_BIN"), "store", "--check-config", "--data-dir", t.TempDir(),
				"--engine", engine, fmt.Sprintf("--set=storage.memory-limit=%dMiB", mib/2))
			out, err := render(t, fmt.Sprintf("{image: flotilla, store: {engine: %s, memory: %dMi}}", engine, mib))
			require.Equal(t, check.Run() == nil, err == nil, "%s with %d MiB: %.200s", engine, mib, out)
		}
	}

	// The released chart let these stores run.
	for _, store := range []string{`engine: ""`, `settings: {storage.memory-limit: 480MiB}, engine: badger`} {
		out, err := render(t, "{image: flotilla, store: {memory: 600Mi, "+store+"}}")
		require.NoError(t, err, out)
	}
}

func TestChartIsASubchart(t *testing.T) {
	needPrograms(t, "helm")
	parent := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(parent, "charts/flotilla"), os.DirFS(filepath.Join(repository, "deploy/helm"))))
	const chart = "{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: flotilla, version: '*', condition: flotilla.enabled}]}"
	require.NoError(t, os.WriteFile(filepath.Join(parent, "Chart.yaml"), []byte(chart), 0o600))

	for _, enabled := range []bool{true, false} {
		helm := exec.Command("helm", "template", parent, "--kube-version=1.35.0", fmt.Sprint("--set=flotilla.image=flotilla,flotilla.enabled=", enabled))
		helm.Env = []string{"HOME=" + t.TempDir()}
		out, err := helm.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Equal(t, enabled, strings.Contains(string(out), "kind: StatefulSet"))
	}
}
