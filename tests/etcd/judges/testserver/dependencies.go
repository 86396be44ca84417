package testserver

// This import keeps what Kubernetes's tests need in go.mod and go.sum.
import _ "k8s.io/apiserver/pkg/storage/etcd3"
