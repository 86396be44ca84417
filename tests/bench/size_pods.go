package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/controlplane"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	storedPods = "/registry/pods/default/"

	// podJSON takes the pod's name and its padding.
	podJSON = `{"metadata": {"name": %[1]q, "labels": {"app": "web", "pod": %[1]q}, "annotations": {"padding": %[2]q}},
		"spec": {"nodeName": "node-1", "volumes": [{"name": "config", "configMap": {"name": "web"}}],
			"containers": [{"name": "web", "image": "registry.example.com/web:1.2.3",
				"ports": [{"name": "http", "containerPort": 8080}],
				"env": [{"name": "MODE", "value": "production"}, {"name": "REGION", "value": "west"}],
				"resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}},
				"volumeMounts": [{"name": "config", "mountPath": "/etc/web"}],
				"readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}}}]}}`

	podModels    = 7 // with paddings that grow by 1 KiB
	leastPadding = 200
)

func podName(i int) string { return fmt.Sprintf("pod-%07d", i) }

// apiServer starts kube-apiserver on one cluster at a time.
type apiServer struct{ plane *controlplane.Plane }

// timeAPIServer fills the clusters with pods, and measures the start of kube-apiserver on each.
func (r *sizeRun) timeAPIServer(ctx context.Context) error {
	a, err := newAPIServer(filepath.Join(r.dir, "kubernetes"))
	if err != nil {
		return err
	}

	// The first start on a cluster also creates Kubernetes's own objects, and is not measured.
	models := map[*sizeCluster][]podModel{}
	for _, c := range r.clusters {
		if models[c], err = a.createModels(ctx, c); err != nil {
			if err := r.lose(c, "apiserver", err); err != nil {
				return err
			}
		}
	}

	err = r.loadAll(ctx, func(c *sizeCluster) error {
		pod := func(i int) client.Pair { return models[c][i%podModels].copyAs(i) }
		return c.fill(ctx, r.data.keys, pod, func(int, int64) {})
	})
	if err != nil {
		return err
	}

	start := func(c *sizeCluster) (values, error) { return a.timeStart(ctx, c, r.data.keys) }
	if err := r.inTurns(ctx, "apiserver", r.pairs, start); err != nil || r.profiles == "" {
		return err
	}
	return r.profiled(ctx, r.ours(), "apiserver", func() error {
		_, err := start(r.ours())
		return err
	})
}

func newAPIServer(dir string) (apiServer, error) {
	certificates, err := process.NewCertificates(authority.Dir(dir))
	if err != nil {
		return apiServer{}, err
	}
	offset, err := process.FreeOffset(1)
	if err != nil {
		return apiServer{}, err
	}

	plane, err := controlplane.NewIn(dir, process.Loopback(process.StorePort+offset), certificates.Store)
	return apiServer{plane}, err
}

// with runs kube-apiserver during some work. The work's context ends if the server exits.
func (a apiServer) with(ctx context.Context, c *sizeCluster, work func(context.Context, *process.Process) error) error {
	server, err := process.Start(a.plane.Server("kube-apiserver", c.dir,
		"--etcd-servers="+strings.Join(c.endpoints, ","), "--etcd-cafile="+c.certificate.CAPath,
		"--etcd-certfile="+c.certificate.CertPath, "--etcd-keyfile="+c.certificate.KeyPath,
		"--disable-admission-plugins=ServiceAccount", // no controller creates the accounts
	))
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	go func() {
		<-server.Ended()
		cancel()
	}()
	return errors.Join(work(ctx, server), server.Exited(), server.Kill())
}

// await repeats a request until it succeeds, and returns the body of the response.
func (a apiServer) await(ctx context.Context, method, path, body string) (text []byte, _ error) {
	err := process.Poll(ctx, 100*time.Millisecond, func() error {
		response, err := a.plane.Send(ctx, method, path, body)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }() // it is only read

		text, err = io.ReadAll(response.Body)
		if err == nil && response.StatusCode >= http.StatusMultipleChoices {
			err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
		}
		return err
	})
	return text, err
}

// A podModel is a pod as kube-apiserver has stored it. Copies of it are written straight to the
// cluster, which is much faster than creating each pod through kube-apiserver.
type podModel struct {
	stored             []byte
	name, uid, padding string
}

// createModels creates the first pods, which the load later overwrites with their copies.
func (a apiServer) createModels(ctx context.Context, c *sizeCluster) (models []podModel, _ error) {
	err := a.with(ctx, c, func(ctx context.Context, _ *process.Process) error {
		if _, err := a.await(ctx, http.MethodGet, "/readyz", ""); err != nil {
			return err
		}
		for i := range podModels {
			model, err := a.createModel(ctx, c, i)
			if err != nil {
				return err
			}
			models = append(models, model)
		}
		return nil
	})
	return models, err
}

func (a apiServer) createModel(ctx context.Context, c *sizeCluster, i int) (podModel, error) {
	m := podModel{name: podName(i), padding: strings.Repeat("~", leastPadding+i<<10)}
	text, err := a.await(ctx, http.MethodPost, "/api/v1/namespaces/default/pods", fmt.Sprintf(podJSON, m.name, m.padding))
	if err != nil {
		return m, err
	}
	var created struct{ Metadata struct{ UID string } }
	if err := json.Unmarshal(text, &created); err != nil {
		return m, err
	}

	response, err := c.client.(etcdSizeClient).read(ctx, storedPods+m.name)
	if err != nil {
		return m, err
	}
	if len(response.Kvs) != 1 {
		return m, fmt.Errorf("kube-apiserver has not stored %s under %s", m.name, storedPods)
	}
	m.stored, m.uid = response.Kvs[0].Value, created.Metadata.UID
	return m, nil
}

// copyAs replaces strings by others of the same length, so the protocol buffer stays valid.
func (m podModel) copyAs(i int) client.Pair {
	uid := fmt.Sprintf("%s%08x", m.uid[:len(m.uid)-8], i)
	pod := bytes.ReplaceAll(m.stored, []byte(m.name), []byte(podName(i)))
	pod = bytes.Replace(pod, []byte(m.uid), []byte(uid), 1)
	pod = bytes.Replace(pod, []byte(m.padding), objectText(i, len(m.padding), 0), 1)
	return client.Pair{Key: []byte(storedPods + podName(i)), Value: pod}
}

type podList struct {
	Items    []json.RawMessage
	Metadata struct{ RemainingItemCount int }
}

func (a apiServer) listPods(ctx context.Context, query string) (list podList, _ error) {
	text, err := a.await(ctx, http.MethodGet, "/api/v1/pods?"+query, "")
	if err != nil {
		return list, err
	}
	err = json.Unmarshal(text, &list)
	return list, err
}

// timeStart measures the time until kube-apiserver is ready and has all pods in its cache. A list
// with resourceVersion=0 comes from that cache, and so shows that the last pod has arrived.
func (a apiServer) timeStart(ctx context.Context, c *sizeCluster, pods int) (result values, _ error) {
	err := a.with(ctx, c, func(ctx context.Context, server *process.Process) error {
		begin := time.Now()
		var ready time.Duration
		var last podList
		used, err := c.meter(func() (err error) {
			if _, err := a.await(ctx, http.MethodGet, "/readyz", ""); err != nil {
				return err
			}
			ready = time.Since(begin)
			last, err = a.listPods(ctx, "resourceVersion=0&labelSelector=pod%3D"+podName(pods-1))
			return err
		})
		if err != nil {
			return err
		}

		cpu, err := server.CPU()
		if err != nil {
			return err
		}
		result = slices.Concat(used.perCall(1), values{
			{"seconds until /readyz", ready.Seconds()}, {"CPU seconds of kube-apiserver", cpu.Seconds()},
		})

		first, err := a.listPods(ctx, "limit=1")
		found := len(first.Items) + first.Metadata.RemainingItemCount
		if err == nil && (found != pods || len(last.Items) != 1) {
			err = fmt.Errorf("kube-apiserver has %d pods of %d, and %d with the last name", found, pods, len(last.Items))
		}
		return err
	})
	return result, err
}
