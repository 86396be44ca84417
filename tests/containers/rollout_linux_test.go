package containers

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// rollout is a StatefulSet without processes, whose template has changed from revision 0 to 1.
type rollout struct {
	role, strategy      string
	observed, available int
	pods                [3]podState
	replacement         podState
	failures            map[string]string // what a call prints if it contains the key

	actions []string
}

func (r *rollout) kubectl(call string) (string, int) {
	for part, out := range r.failures {
		if strings.Contains(call, part) {
			return out, 1
		}
	}

	words := strings.Fields(call)
	verb, object := words[2], words[3]
	_, template, _ := strings.Cut(call, "jsonpath=")
	ordinal := object[len(object)-1] - '0'
	switch {
	case object == "statefulset/"+r.role:
		return statefulSetFields(template, r.strategy, 1, r.observed, len(r.pods), r.available), 0
	case verb == "get":
		return r.pods[ordinal].fields(template), 0
	case verb == "delete":
		r.pods[ordinal] = r.replacement
		r.actions = append(r.actions, "delete "+object[len(object)-1:])
	case strings.HasSuffix(call, "member list"):
		return " scheduler-1  https://scheduler-1:2379  up, leader  0\n", 0
	default:
		short := strings.NewReplacer("store can-stop store-", "check ", "member can-stop scheduler-", "check ", ".store.flotilla.svc:20160", "")
		r.actions = append(r.actions, short.Replace(strings.Join(words[6:], " ")))
	}
	return "", 0
}

func TestRolloutScript(t *testing.T) {
	const (
		all     = "check 2, delete 2, check 1, delete 1, check 0, delete 0"
		done    = "are up to date and ready"
		no      = "flotilla: it cannot stop"
		unknown = `flotilla: unknown command "can-stop"`
	)
	for _, c := range []struct {
		name             string
		change           func(*rollout)
		actions, printed string
	}{
		{"stores", func(*rollout) {}, all, done},
		{"schedulers", func(r *rollout) { r.role = "scheduler" }, all, done},
		{"a pod has crashed", func(r *rollout) { r.pods[0] = podState{} }, "delete 0, check 2, delete 2, check 1, delete 1", done},
		{"a pod is not ready", func(r *rollout) { r.pods[0].ready = false }, "check 0, delete 0, check 2, delete 2, check 1, delete 1", done},
		{"a pod is being deleted", func(r *rollout) { r.pods[0].deleted = true }, "", "not ready: store-0"},
		{"a pod is being deleted, and another is not ready", func(r *rollout) {
			r.pods[0].deleted, r.pods[1].ready = true, false
		}, "", "not ready: store-0"},
		{"the new template fails", func(r *rollout) { r.replacement.ready = false }, "check 2, delete 2", "not ready: store-2"},
		{"a pod has just become ready", func(r *rollout) { r.available = 2 }, "", "minReadySeconds"},
		{"the controller is behind", func(r *rollout) { r.observed = 0 }, "", "has not seen the change"},
		{"an old manifest", func(r *rollout) { r.strategy = "RollingUpdate" }, "", "OnDelete"},
		{"the check fails", func(r *rollout) { r.failures["can-stop"] = no }, "", no},
		{"exec is forbidden", func(r *rollout) { r.failures["exec"] = "Forbidden" }, "", "Forbidden"},
		{"a pod cannot be read", func(r *rollout) { r.failures["pod/store-0"] = "" }, "", ""},
		{"a scheduler is down", func(r *rollout) { r.failures["exec scheduler-2"] = "container not found" }, all, done},
		{"an old image does not overrule a new one", func(r *rollout) {
			r.failures["scheduler-2 -- flotilla store"], r.failures["scheduler-1 -- flotilla store"] = unknown, no
		}, "", no},
		{"old images", func(r *rollout) { r.role, r.failures["can-stop"] = "scheduler", unknown },
			"status --check, delete 2, member transfer, status --check, delete 1, status --check, delete 0", done},
		{"old images in a cluster that is not well", func(r *rollout) {
			r.failures["can-stop"], r.failures["status --check"] = unknown, "not well"
		}, "", "not well"},
	} {
		t.Run(c.name, func(t *testing.T) {
			old := podState{running: true, ready: true}
			r := &rollout{
				role: "store", strategy: "OnDelete", observed: 1, available: 3, failures: map[string]string{},
				pods: [3]podState{old, old, old}, replacement: podState{revision: 1, running: true, ready: true},
			}
			c.change(r)

			script := exec.Command(filepath.Join(repository, "deploy/kubernetes/rollout.sh"), r.role)
			script.Env = []string{"PATH=" + os.Getenv("PATH"), "TIMEOUT=0"}
			out, err := runWithKubectl(t, script, r.kubectl)
			require.Equal(t, c.actions, strings.Join(r.actions, ", "), out)
			require.Contains(t, out, c.printed)
			require.Equal(t, c.printed == done, err == nil, "%v: %s", err, out)
		})
	}
}
