// Package keyspaceapi presents the catalog's keyspaces to users in three forms: the types of package
// keyspaceadmin (own.go), PD's JSON (pd_http.go) and PD's gRPC service (pd_grpc.go). Package catalog
// decides which changes are allowed, and records them in the audit log.
//
// PD's forms show only the keyspaces of API V2 that clients can load (pd.go). No form shows grants.
package keyspaceapi
