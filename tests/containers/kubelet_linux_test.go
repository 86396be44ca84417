package containers

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// fields is a JSON object.
type fields = map[string]any

type pod struct {
	Metadata metadata
	Spec     podSpec
}

func (p pod) role() string { return fmt.Sprint(p.Metadata.Labels["app.kubernetes.io/component"]) }

// running is a pod that the kubelet has started.
type running struct {
	pod
	*container
	step              int // the number of init containers that have succeeded
	isReady, hasEnded bool
	stopAt            time.Time // after its deletion and its preStop hook
	signaled          bool
	unreported        bool // Kubernetes does not learn of its state, as on a lost node
}

// kubelet runs the pods of a namespace. It works only during sync, in the test's goroutine.
type kubelet struct {
	*nodes
	namespace string
	pods      map[string]*running // by UID

	// programs has the directory that replaces /usr/bin, for each image that is not the present one.
	programs map[string]string

	// assignedUser is the user and the fsGroup that each pod gets, as on OpenShift, unless it is zero.
	assignedUser int

	// deleting is called when the kubelet learns of a deletion. all has the pods at that moment.
	deleting func(p pod, all []pod)

	// crashing is an argument with which a server is expected to exit. It is then not restarted.
	crashing string

	// restarting is a role whose new containers may exit. They are then restarted.
	restarting string

	// endpoints has the address of each ready pod of the service gateway.
	endpoints atomic.Pointer[[]string]
}

func (k *kubelet) path(resource string) string {
	return "/api/v1/namespaces/" + k.namespace + "/" + resource
}

// sync brings the containers and the pods' states one step closer.
func (k *kubelet) sync() {
	k.provision()

	var list struct{ Items []pod }
	k.call(http.MethodGet, k.path("pods"), nil, &list)
	for _, p := range list.Items {
		switch r := k.pods[p.Metadata.UID]; {
		case p.Metadata.DeletionTimestamp != "":
			k.terminate(p, list.Items)
		case p.Spec.NodeName == "":
		case r == nil:
			k.startPod(k.assignUser(p), 0)
		case !r.unreported && !r.hasEnded:
			k.observe(r)
		}
	}

	// Kubernetes deletes a pod that has ended without waiting for the kubelet.
	for uid, r := range k.pods {
		if !slices.ContainsFunc(list.Items, func(p pod) bool { return p.Metadata.UID == uid }) {
			require.True(k.t, r.hasEnded, "%s was deleted without a grace period", r.name)
			r.kill()
			delete(k.pods, uid)
		}
	}
	k.updateEndpoints()
}

// assignUser does what OpenShift's constraint restricted-v2 does to a new pod.
func (k *kubelet) assignUser(p pod) pod {
	if ids := &p.Spec.SecurityContext; k.assignedUser != 0 {
		require.Equal(k.t, []int{0, 0, 0}, []int{ids.RunAsUser, ids.RunAsGroup, ids.FSGroup}, "%s has fixed ids", p.Metadata.Name)
		ids.RunAsUser, ids.FSGroup = k.assignedUser, k.assignedUser
	}
	return p
}

// startPod starts the init container with the number step, or after the last of those the pod's own.
func (k *kubelet) startPod(p pod, step int) {
	variables, haveVariables := k.variablesOf(p)
	volumes, haveVolumes := k.volumesOf(p)
	if !haveVariables || !haveVolumes {
		return
	}

	spec := p.Spec
	spec.Containers = slices.Concat(spec.InitContainers, spec.Containers)[step:]
	plan := k.planOf(p.Metadata.Name, k.namespace, k.zones[spec.NodeName], spec, variables, volumes)
	if dir := k.programs[spec.Containers[0].Image]; dir != "" {
		plan.mounts = append(plan.mounts, mount{dir, "/usr/bin", true})
	}
	plan.mayExit = len(plan.ready) == 0
	if slices.Contains(plan.args, k.crashing) || p.role() == k.restarting {
		plan.mayExit, plan.live = true, nil
	}
	if service := new(object); p.Spec.Subdomain != "" && k.call(http.MethodGet, k.path("services/"+p.Spec.Subdomain), nil, service) {
		plan.nameAfter(service)
	}

	r := &running{pod: p, step: step, container: k.start(plan, k.newHost())}
	k.pods[p.Metadata.UID] = r
	if !plan.namedWhenReady {
		r.publish()
	}
	k.report(r, "Running", fields{"running": fields{}})
}

// observe reports a pod that has become ready or has exited. It does not probe a ready pod again.
func (k *kubelet) observe(r *running) {
	switch {
	case !r.running() && slices.Contains(r.args, k.crashing):
		r.kill()
		r.isReady, r.hasEnded = false, true
		k.report(r, "Running", fields{"waiting": fields{"reason": "CrashLoopBackOff"}})
	case !r.running() && r.Spec.RestartPolicy == "Always":
		r.kill()
		k.startPod(r.pod, r.step)
	case !r.running() && r.step < len(r.Spec.InitContainers) && r.process.ProcessState.Success():
		r.kill()
		k.startPod(r.pod, r.step+1)
	case !r.running():
		k.reportExit(r)
	case !r.isReady:
		if len(r.ready) > 0 {
			if _, err := r.run(r.command(r.ready)); err != nil {
				return
			}
		}
		r.isReady = true
		r.publish()
		k.report(r, "Running", fields{"running": fields{}})
	}
}

func (k *kubelet) reportExit(r *running) {
	r.isReady, r.hasEnded = false, true
	code, phase := r.process.ProcessState.ExitCode(), "Succeeded"
	if code != 0 {
		phase = "Failed"
	}
	k.report(r, phase, fields{"terminated": fields{"exitCode": code}})
}

func (k *kubelet) report(r *running, phase string, state fields) {
	ready := map[bool]string{true: "True", false: "False"}[r.isReady]
	k.call(http.MethodPatch, k.path("pods/"+r.name+"/status"), fields{"status": fields{
		"phase":             phase,
		"conditions":        []fields{{"type": "Ready", "status": ready, "lastTransitionTime": time.Now().UTC().Format(time.RFC3339)}},
		"containerStatuses": []fields{{"name": r.Spec.Containers[0].Name, "ready": r.isReady, "state": state}},
	}}, nil)
}

// terminate stops the container of a deleted pod, and then lets Kubernetes forget the pod.
func (k *kubelet) terminate(p pod, all []pod) {
	if r := k.pods[p.Metadata.UID]; r != nil {
		if r.stopAt.IsZero() {
			k.deleting(p, all)
			r.mayExit = true
			r.stopAt = time.Now().Add(time.Duration(p.Spec.Containers[0].Lifecycle.PreStop.Sleep.Seconds) * time.Second)
		}
		if r.running() {
			if !r.signaled && time.Now().After(r.stopAt) {
				r.signaled = true
				_ = r.process.Process.Signal(unix.SIGTERM) // it may have exited
			}
			//elapsed: a real kubelet would kill the container now
			require.Less(k.t, time.Since(r.stopAt), r.grace, "%s has not stopped within its grace period", r.name)
			return
		}

		r.kill()
		if !r.hasEnded {
			k.reportExit(r)
		}
		delete(k.pods, p.Metadata.UID)
	}

	options := fields{"gracePeriodSeconds": 0, "preconditions": fields{"uid": p.Metadata.UID}}
	k.call(http.MethodDelete, k.path("pods/"+p.Metadata.Name), options, nil)
}

func (k *kubelet) updateEndpoints() {
	var service object
	var addresses []string
	if k.call(http.MethodGet, k.path("services/gateway"), nil, &service) {
		for _, r := range k.pods {
			labels := maps.Clone(r.Metadata.Labels)
			maps.Copy(labels, service.Spec.Selector)
			if r.isReady && r.stopAt.IsZero() && maps.Equal(labels, r.Metadata.Labels) {
				addresses = append(addresses, r.host.ip().String())
			}
		}
	}
	k.endpoints.Store(&addresses)
}

// withRole returns the pods of a role that have not been deleted.
func (k *kubelet) withRole(role string) []*running {
	return slices.DeleteFunc(slices.Collect(maps.Values(k.pods)), func(r *running) bool { return r.role() != role || !r.stopAt.IsZero() })
}

// secret returns nil for a secret that does not exist.
func (k *kubelet) secret(name string) map[string][]byte {
	var secret struct{ Data map[string][]byte }
	k.call(http.MethodGet, k.path("secrets/"+name), nil, &secret)
	return secret.Data
}

// variablesOf returns false while a source of the variables is missing.
func (k *kubelet) variablesOf(p pod) (map[string]string, bool) {
	variables := map[string]string{"KUBERNETES_SERVICE_HOST": nameServer.ip().String(), "KUBERNETES_SERVICE_PORT": apiPort}
	for _, from := range p.Spec.Containers[0].EnvFrom {
		if from.SecretRef.Name != "" {
			data := k.secret(from.SecretRef.Name)
			if data == nil {
				return nil, false
			}
			for name, value := range data {
				variables[name] = string(value)
			}
			continue
		}

		var settings object
		if !k.call(http.MethodGet, k.path("configmaps/"+from.ConfigMapRef.Name), nil, &settings) {
			return nil, false
		}
		maps.Copy(variables, settings.Data)
	}
	return variables, true
}

// volumesOf returns false while a source of the volumes is missing.
func (k *kubelet) volumesOf(p pod) (map[string]string, bool) {
	volumes, group := make(map[string]string), p.Spec.SecurityContext.FSGroup
	for _, v := range p.Spec.Volumes {
		switch {
		case v.EmptyDir != nil:
			volumes[v.Name] = k.claim(v.Name+"-"+p.Metadata.UID, group)
		case v.PersistentVolumeClaim != nil: // a claim that was deleted and created again is empty
			var claim object
			if !k.call(http.MethodGet, k.path("persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName), nil, &claim) {
				return nil, false
			}
			volumes[v.Name] = k.claim(claim.Metadata.UID, group)
		default:
			files := k.filesOf(p, v)
			if files == nil && !v.Secret.Optional {
				return nil, false
			}
			volumes[v.Name] = k.project(p.Metadata.UID, v, files, group)
		}
	}
	return volumes, true
}

// filesOf returns the files of a secret, a ConfigMap or the service account, or nil.
func (k *kubelet) filesOf(p pod, v volume) map[string][]byte {
	if v.Projected != nil {
		var request struct{ Status struct{ Token string } }
		if !k.call(http.MethodPost, k.path("serviceaccounts/"+p.Spec.ServiceAccountName+"/token"), fields{}, &request) {
			return nil
		}
		return map[string][]byte{
			"token": []byte(request.Status.Token), "namespace": []byte(k.namespace), "ca.crt": []byte(readFile(k.t, k.authority)),
		}
	}

	if v.ConfigMap != nil {
		var o object
		if !k.call(http.MethodGet, k.path("configmaps/"+v.ConfigMap.Name), nil, &o) {
			return nil
		}
		files := make(map[string][]byte)
		for name, text := range o.Data {
			files[name] = []byte(text)
		}
		return files
	}

	data := k.secret(v.Secret.SecretName)
	if data == nil || len(v.Secret.Items) == 0 {
		return data
	}
	files := make(map[string][]byte)
	for _, item := range v.Secret.Items {
		require.Contains(k.t, data, item.Key)
		files[item.Path] = data[item.Key]
	}
	return files
}
