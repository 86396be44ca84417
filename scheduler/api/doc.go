// Package api serves the scheduler's HTTP API for administration and monitoring.
// Package admin defines the JSON bodies and a client.
//
//	/livez /readyz[?verbose]   liveness and readiness, with the failed checks
//	/metrics                   Prometheus, etcd's own metrics included
//	/config                    the configuration in use; POST changes the log level
//	/debug/pprof/              Go's profiles
//	/pd/api/v1/{members,leader,health,version,ping,status,cluster,cluster/status}
//	/pd/api/v1/members/name/{name}            POST sets its priority; DELETE, also of members/id/{id}, removes it
//	/pd/api/v1/leader/resign, leader/transfer/{name}   POST returns when the new leader serves
//	/pd/api/v1/flotilla/members               POST is sent by a scheduler that joins
//	/pd/api/v1/flotilla/health                the cluster's health (package health)
//	/pd/api/v1/stores[?state=2], stores/check[?state=Down]
//	                                          stores omits removed stores unless ?state=2 is given;
//	                                          DELETE stores/remove-tombstone drops them from all lists
//	/pd/api/v1/store/{id}                     DELETE moves its replicas away, then removes it permanently;
//	                                          POST store/{id}/state?state=Up cancels the removal
//	/pd/api/v1/store/{id}/label, labels, labels/stores   POST sets labels, DELETE deletes one
//	/pd/api/v1/stores/limit, store/{id}/limit replicas a minute; POST sets them
//	/pd/api/v1/stores/progress?id=            how far a store has been drained
//	/pd/api/v1/region/id/{id}, region/key/{key}[?format=hex]
//	/pd/api/v1/regions[?key=&limit=]          all regions, or a page
//	/pd/api/v1/regions/{count,key,store/{id},sibling/{id},check/{check},range-holes,replicated}, stats/region
//	/pd/api/v1/regions/{writeflow,readflow,confver,version,size,keys}   the highest first
//	/pd/api/v1/regions/{split,scatter}        POST
//	/pd/api/v1/hotspot/regions/{read,write}, hotspot/stores
//	/pd/api/v1/schedulers, schedulers/{name}  POST adds, or pauses the named one; DELETE removes
//	/pd/api/v1/schedulers/diagnostic/{name}, scheduler-config/{name}/{list,config,delete/{store}}
//	/pd/api/v1/config, config/{schedule,replicate}   POST changes keys
//	/pd/api/v1/gc/safepoint                   the holds of garbage collection; DELETE gc/safepoint/{name} releases one
//	/pd/api/v1/operators, operators/records, operators/{region}
//	                                          POST operators starts one, DELETE cancels it
//
// Paths and fields under /pd follow PD where it has an equivalent, and are also served on
// the client port, as in PD. With TLS, changes require an administrator's certificate.
// A rejection has the body {"error": ...} and the status 400 (malformed), 403 (not an
// administrator), 404 (not found, or not served), 409 (conflicts with the cluster's state) or 503 (this
// member does not lead, or another failure). As in PD, user keys appear unredacted, in
// hexadecimal: the API is meant for administrators. proto/COMPATIBILITY.md lists the differences
// from PD.
package api
