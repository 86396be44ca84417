// Package api serves the scheduler's HTTP API for administration and monitoring.
// Package admin defines the JSON bodies and a client.
//
//	/livez /readyz[?verbose]   liveness and readiness, with the failed checks
//	/metrics                   Prometheus, etcd's own metrics included
//	/config                    the configuration in use; POST changes the log level
//	/debug/pprof/              Go's profiles
//	/pd/api/v1/{members,leader,health,version}
//	/pd/api/v1/members/name/{name}            POST sets its priority; DELETE, also of members/id/{id}, removes it
//	/pd/api/v1/leader/resign, leader/transfer/{name}   POST returns when the new leader serves
//	/pd/api/v1/flotilla/members               POST is sent by a scheduler that joins
//	/pd/api/v1/flotilla/health                the cluster's health (package health)
//	/pd/api/v1/stores[?state=2], stores/check[?state=Down]
//	                                          stores omits removed stores unless ?state=2 is given;
//	                                          DELETE stores/remove-tombstone drops them from all lists
//	/pd/api/v1/store/{id}                     DELETE moves its replicas away, then removes it permanently;
//	                                          POST store/{id}/state?state=Up cancels the removal
//	/pd/api/v1/regions, region/id/{id}, region/key/{key}[?format=hex]
//	/pd/api/v1/operators, operators/records, operators/{region}
//	                                          POST operators starts one, DELETE cancels it
//
// Paths and fields under /pd follow PD where it has an equivalent, and are also served on
// the client port, as in PD. With TLS, changes require an administrator's certificate.
// A rejection has the body {"error": ...} and the status 400 (malformed), 403 (not an
// administrator), 404 (not found), 409 (conflicts with the cluster's state) or 503 (this
// member does not lead, or another failure). As in PD, user keys appear unredacted, in
// hexadecimal: the API is meant for administrators.
package api
