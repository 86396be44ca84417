package containers

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

// podPlan returns what the kubelet would run for a pod of a workload.
func (k *kubernetes) podPlan(w *object, ordinal int) plan {
	pod := w.Spec.Template.Spec
	c, ids := pod.Containers[0], pod.SecurityContext
	p := plan{
		name:     podName(w, ordinal),
		resolver: fmt.Sprintf("search %s.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5", w.Metadata.Namespace),
		ready:    c.ReadinessProbe.Exec.Command, live: c.LivenessProbe.Exec.Command,
		grace:    time.Duration(pod.TerminationGracePeriodSeconds) * time.Second,
		user:     syscall.Credential{Uid: uint32(ids.RunAsUser), Gid: uint32(ids.RunAsGroup)},
		readOnly: c.SecurityContext.ReadOnlyRootFilesystem,
	}
	if ids.FSGroup != 0 {
		p.user.Groups = []uint32{uint32(ids.FSGroup)}
	}
	if service := k.objects["service/"+w.Spec.ServiceName]; service != nil && service.Spec.ClusterIP == "None" {
		p.dnsName = fmt.Sprintf("%s.%s.%s.svc.cluster.local", p.name, service.Metadata.Name, service.Metadata.Namespace)
		p.namedWhenReady = !service.Spec.PublishNotReadyAddresses
	}

	variables := k.variables(w, ordinal)
	for name, value := range variables {
		p.env = append(p.env, name+"="+value)
	}
	for _, arg := range c.Args {
		p.args = append(p.args, expand(arg, variables))
	}

	volumes := make(map[string]string)
	for _, claim := range w.Spec.VolumeClaimTemplates {
		volumes[claim.Metadata.Name] = k.claim(claim.Metadata.Name+"-"+p.name, ids.FSGroup)
	}
	for _, v := range pod.Volumes {
		if v.EmptyDir != nil {
			volumes[v.Name] = k.claim(v.Name+"-"+p.name, ids.FSGroup)
			continue
		}
		volumes[v.Name] = k.mkdir(k.dir, "secrets", p.name, v.Name)
		k.project(v.Secret.SecretName, volumes[v.Name], os.FileMode(cmp.Or(v.Secret.DefaultMode, 0o644)), ids.FSGroup)
	}
	for _, m := range c.VolumeMounts {
		require.Contains(k.t, volumes, m.Name)
		p.mounts = append(p.mounts, mount{volumes[m.Name], m.MountPath, m.ReadOnly})
	}
	return p
}

func podName(w *object, ordinal int) string { return fmt.Sprint(w.Metadata.Name, "-", ordinal) }

func (k *kubernetes) variables(w *object, ordinal int) map[string]string {
	c, all := w.Spec.Template.Spec.Containers[0], make(map[string]string)
	for _, from := range c.EnvFrom {
		maps.Copy(all, k.object("configmap/"+from.ConfigMapRef.Name).Data)
	}
	fields := map[string]string{"metadata.name": podName(w, ordinal), "metadata.labels['" + zoneLabel + "']": fmt.Sprint("zone-", ordinal%3)}
	for _, v := range c.Env {
		all[v.Name] = expand(v.Value, all)
		if v.ValueFrom != nil {
			require.Contains(k.t, fields, v.ValueFrom.FieldRef.FieldPath)
			all[v.Name] = fields[v.ValueFrom.FieldRef.FieldPath]
		}
	}
	if name, value, set := strings.Cut(k.added[w.Metadata.Name], "="); set {
		all[name] = value
	}
	return all
}

func expand(text string, variables map[string]string) string {
	for name, value := range variables {
		text = strings.ReplaceAll(text, "$("+name+")", value)
	}
	return text
}

// claim returns a directory like the root of an ext4 volume, which belongs to root and the pod's fsGroup.
func (k *kubernetes) claim(name string, group int) string {
	dir := k.mkdir(k.dir, "volumes", name)
	require.NoError(k.t, os.Chmod(k.mkdir(dir, "lost+found"), 0o700))
	require.NoError(k.t, os.Chown(dir, 0, group))
	require.NoError(k.t, os.Chmod(dir, 0o775|os.ModeSetgid))
	return dir
}

// project writes a secret into dir as the kubelet does. Each file is a link through ..data, which is
// a link to the current version.
func (k *kubernetes) project(secret, dir string, mode os.FileMode, group int) {
	require.Contains(k.t, k.secrets, secret)
	files, err := os.ReadDir(k.secrets[secret])
	require.NoError(k.t, err)
	link := func(name, target string) {
		require.NoError(k.t, os.Symlink(target, filepath.Join(dir, "..new")))
		require.NoError(k.t, os.Rename(filepath.Join(dir, "..new"), filepath.Join(dir, name)))
	}
	version := fmt.Sprint("..", time.Now().UnixNano())
	for _, f := range files {
		path := k.write(filepath.Join(dir, version, f.Name()), readFile(k.t, k.secrets[secret], f.Name()), mode)
		require.NoError(k.t, os.Chown(path, 0, group))
		link(f.Name(), "..data/"+f.Name())
	}
	link("..data", version)
}
