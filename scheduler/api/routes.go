package api

import (
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
	"github.com/flotillakv/flotilla/scheduler/internal/planner"
)

// addRoutes adds all routes but those of package probe.
//
// docs/reference/http.md is generated from this file. The comment above a route is its description,
// and the comment of each function names a section.
func (h *handler) addRoutes(mux *http.ServeMux) {
	h.addClusterRoutes(mux)
	h.addSettingsRoutes(mux)
	h.addMemberRoutes(mux)
	h.addStoreRoutes(mux)
	h.addPlanRoutes(mux)
	h.addRegionRoutes(mux)
	h.addOperatorRoutes(mux)
	h.addTransferRoutes(mux)
	h.addBalanceRoutes(mux)
	h.addKeyspaceRoutes(mux)
	h.addAppRoutes(mux)
	h.addKeyRoutes(mux)
	h.addFigureRoutes(mux)
	h.addGCRoutes(mux)
	h.addAccessRoutes(mux)
	h.addRecoveryRoutes(mux)
	h.addTopologyRoutes(mux)

	unserved := func(w http.ResponseWriter, r *http.Request) { noRoute(w, r, methodsOf(mux, r)) }
	mux.HandleFunc("GET /pd/api/", unserved)
	mux.HandleFunc("POST /pd/api/", unserved)
	mux.HandleFunc("PUT /pd/api/", unserved)
	mux.HandleFunc("PATCH /pd/api/", unserved)
	mux.HandleFunc("DELETE /pd/api/", unserved)
}

// addClusterRoutes adds the routes for the cluster and its health.
func (h *handler) addClusterRoutes(mux *http.ServeMux) {
	// Returns the health of the cluster: its stores, the regions that need attention, and the last backups.
	mux.HandleFunc("GET /pd/api/v1/flotilla/health", h.clusterHealth)
	// Lists what is wrong, the worst first and each with the next command, and the failures that the cluster survives.
	mux.HandleFunc("GET /pd/api/v1/flotilla/findings", h.findings)
	// Lists the backups that jobs have reported, the newest first, with the times that each can restore,
	// and the last results of `flotilla backup check`.
	mux.HandleFunc("GET /pd/api/v1/flotilla/backups", h.backups)
	// Returns the role of the cluster. For a standby, it also has the moment that it has reached, and its follower.
	mux.HandleFunc("GET /pd/api/v1/flotilla/standby", h.showRole)
	// Changes the role or the position of the cluster. Only the commands of `flotilla standby` should send
	// this request, because they take its steps in a safe order.
	mux.HandleFunc("POST /pd/api/v1/flotilla/standby", h.changeRole)
	// Lists the hosts with their schedulers, stores and gateways. A gateway is up if it has reported recently.
	mux.HandleFunc("GET /pd/api/v1/flotilla/hosts", h.withMembers(h.listHosts))
	// Lists the gateways that have reported to the leader within ten minutes or are missing, with their
	// state and what they cannot reach.
	mux.HandleFunc("GET /pd/api/v1/flotilla/gateways", h.gateways)
	// Drops a gateway from that list, until it reports again. `flotilla host forget-gateway` and
	// `flotilla host remove` send this request.
	mux.HandleFunc("DELETE /pd/api/v1/flotilla/gateways/{address}", h.forgetGateway)
	// Returns the requests, errors and rejections of each user at the running gateways. While permissions
	// are on, a client sees only itself.
	mux.HandleFunc("GET /pd/api/v1/flotilla/usage", h.usage)
	// Returns up to `?limit=` events of the audit log: the newest, those before the id `?before=`, or
	// the oldest after the id `?after=`. With `?wait=30s` it waits for one. `?kind=`, `?store=`,
	// `?certificate=` and `?since=` select events, and `?text=` searches their texts and callers.
	mux.HandleFunc("GET /pd/api/v1/flotilla/events", h.listEvents)
	// Records in the audit log that an undo begins, as in `{"keyspace": "shop", "at": "2026-01-31T09:30:00Z"}`.
	// `"prefix": true` says that it concerns only some keys. `flotilla undo` sends this request.
	mux.HandleFunc("POST /pd/api/v1/flotilla/events/undo", recordUndo)
	// Lists the stores' newest `?limit=` slow requests, by default 1,000, with the time of each phase.
	// `?store=` and `?region=` select requests.
	mux.HandleFunc("GET /pd/api/v1/flotilla/slow", h.slowRequests)
	// Lists up to 200 locks for which transactions wait, with their holders and their first waiters, but
	// without their keys.
	mux.HandleFunc("GET /pd/api/v1/flotilla/lock-waits", h.lockWaits)
	// Lists where the schedulers, stores and gateways serve their metrics, for Prometheus's `http_sd_configs`.
	mux.HandleFunc("GET /pd/api/v1/flotilla/targets", h.scrapeTargets)
	// Lists the ports of all schedulers and stores, on which the gateways of the same hosts serve no keyspace.
	mux.HandleFunc("GET /pd/api/v1/flotilla/listeners", h.listListeners)
	// Returns the version of PD with which the scheduler is compatible.
	mux.HandleFunc("GET /pd/api/v1/version", fixed(map[string]string{"version": h.Version}))
	// Responds with status 200 while the process runs.
	mux.HandleFunc("GET /pd/api/v1/ping", fixed(nil))
	// Returns the compatible version of PD and the time at which the leader's process started.
	mux.HandleFunc("GET /pd/api/v1/status", fixed(map[string]any{"version": h.Version, "start_timestamp": time.Now().Unix()}))
	// Returns the id of the cluster and its number of replicas per region.
	mux.HandleFunc("GET /pd/api/v1/cluster", h.cluster)
	// Reports whether the first region has been created.
	mux.HandleFunc("GET /pd/api/v1/cluster/status", h.clusterStatus)
	// Returns the timestamp `since` which the cluster has recorded range deletions for watches, or 0.
	mux.HandleFunc("GET /pd/api/v1/flotilla/feeds", h.feeds)
	// Returns a timestamp at or before which no transaction will commit any more, or 0. `?scope=` adds
	// the times of all stores (`cluster`), or selects stores (`1,2`).
	mux.HandleFunc("GET /pd/api/v1/min-resolved-ts", h.minResolvedTime)
	// Returns that timestamp for one store.
	mux.HandleFunc("GET /pd/api/v1/min-resolved-ts/{id}", h.minResolvedTime)
}

// addSettingsRoutes adds the routes for configuration.
func (h *handler) addSettingsRoutes(mux *http.ServeMux) {
	// Returns the effective configuration of this member.
	mux.HandleFunc("GET /config", h.settings)
	// Changes this member's `log.level`, or settings of the cluster if this member is the leader.
	// The body is `{"section.key": value}`. If one key is rejected, none is changed.
	mux.HandleFunc("POST /config", h.changeSettings)
	// Returns the effective configuration of the leader, with values in PD's formats.
	mux.HandleFunc("GET /pd/api/v1/config", h.pdSettings)
	// Changes settings of the cluster, or the leader's `log.level`. The body is
	// `{"section.key": value}`, and the value `null` resets a setting. If one key is rejected, none
	// is changed.
	mux.HandleFunc("POST /pd/api/v1/config", h.changeSettings)
	// Changes this member's log level until it restarts. The body is a JSON string, such as `"debug"`.
	mux.HandleFunc("POST /pd/api/v1/admin/log", h.setLogLevel)
	// Lists the settings of the cluster, each with its value, where that comes from, and its default.
	mux.HandleFunc("GET /pd/api/v1/flotilla/settings", h.listSettings)
	// Accepts the settings of a scheduler that has replaced a lost one.
	mux.HandleFunc("POST /pd/api/v1/flotilla/settings/confirm", h.confirmSettings)
	// Returns the compatible version of PD as a JSON string.
	mux.HandleFunc("GET /pd/api/v1/config/cluster-version", fixed(h.Version))
	// Returns the settings of the section `schedule`.
	mux.HandleFunc("GET /pd/api/v1/config/schedule", h.section("schedule"))
	// Changes settings of the section `schedule`. The body is `{"key": value}`.
	mux.HandleFunc("POST /pd/api/v1/config/schedule", h.changeSection("schedule"))
	// Returns the settings of the section `replication`.
	mux.HandleFunc("GET /pd/api/v1/config/replicate", h.section("replication"))
	// Changes settings of the section `replication`. The body is `{"key": value}`.
	mux.HandleFunc("POST /pd/api/v1/config/replicate", h.changeSection("replication"))
}

// addMemberRoutes adds the routes for members and their leader.
func (h *handler) addMemberRoutes(mux *http.ServeMux) {
	// Lists the members and names their leader.
	mux.HandleFunc("GET /pd/api/v1/members", h.withMembers(h.members))
	// Adds a member. A scheduler that is started with `--join` sends this request.
	mux.HandleFunc("POST /pd/api/v1/flotilla/members", h.withMembers(h.addMember))
	// Sets a member's priority to become the leader. The body is `{"leader-priority": 1}`.
	mux.HandleFunc("POST /pd/api/v1/members/name/{name}", h.withMembers(h.setPriority))
	// Removes the member with this name.
	mux.HandleFunc("DELETE /pd/api/v1/members/name/{name}", h.withMembers(h.removeMember))
	// Removes the member with this id.
	mux.HandleFunc("DELETE /pd/api/v1/members/id/{id}", h.withMembers(h.removeMember))
	// Returns the leader.
	mux.HandleFunc("GET /pd/api/v1/leader", h.withMembers(h.leader))
	// Transfers the leadership to any other member, and responds when the new leader serves.
	mux.HandleFunc("POST /pd/api/v1/leader/resign", h.withMembers(h.resign))
	// Transfers the leadership to this member, and responds when the new leader serves.
	mux.HandleFunc("POST /pd/api/v1/leader/transfer/{name}", h.withMembers(h.transferLeader))
	// Probes every member, and reports whether it is healthy and which release it runs.
	mux.HandleFunc("GET /pd/api/v1/health", h.withMembers(h.health))
	// Tests whether this member has caught up with the leader, and which others it reaches at their
	// peer ports. `flotilla member can-stop` sends this request.
	mux.HandleFunc("GET /pd/api/v1/flotilla/members/survey", h.withMembers(h.surveyMember))
}

// addStoreRoutes adds the routes for stores and labels.
func (h *handler) addStoreRoutes(mux *http.ServeMux) {
	// Lists the stores that are not removed. `?state=` selects stores that are up (0), being removed
	// (1) or removed (2), and can be repeated.
	mux.HandleFunc("GET /pd/api/v1/stores", byCaller(h.stores))
	// Lists all stores, or those in the states that `?state=` names: `Up`, `Offline`, `Tombstone`,
	// `Disconnected` or `Down`.
	mux.HandleFunc("GET /pd/api/v1/stores/check", byCaller(h.storesByName))
	// Drops the removed stores from all lists. Their ids are still rejected.
	mux.HandleFunc("DELETE /pd/api/v1/stores/remove-tombstone", h.forgetStores)
	// Returns one store.
	mux.HandleFunc("GET /pd/api/v1/store/{id}", byCaller(h.store))
	// Asks the stores whether every region would keep a majority without this one. Returns `can_stop`,
	// and otherwise the `reason`. Each `?with=` names another store that stops too, and does not count.
	mux.HandleFunc("GET /pd/api/v1/flotilla/can-stop/{id}", h.canStopStore)
	// Starts to remove a store. Its replicas move to other stores, and then it is removed permanently.
	mux.HandleFunc("DELETE /pd/api/v1/store/{id}", byCaller(h.removeStore))
	// Cancels the removal of a store. It needs `?state=Up`.
	mux.HandleFunc("POST /pd/api/v1/store/{id}/state", byCaller(h.keepStore))
	// Returns the progress of the removal of the store `?id=`, or of all with `?action=removing`.
	mux.HandleFunc("GET /pd/api/v1/stores/progress", h.progress)
	// Returns how many replicas per minute may be added to and removed from each store.
	mux.HandleFunc("GET /pd/api/v1/stores/limit", h.storeLimits)
	// Limits the replicas per minute for all stores. The body is `{"rate": 15}`. An optional `type`
	// is `add-peer` or `remove-peer`, and optional `labels` select stores.
	mux.HandleFunc("POST /pd/api/v1/stores/limit", h.limitStores)
	// Limits the replicas per minute for one store. The body is `{"rate": 15}`, with an optional `type`.
	mux.HandleFunc("POST /pd/api/v1/store/{id}/limit", h.limitStores)
	// Sets labels of a store. The body is `{"zone": "a"}`. `?force=true` deletes all other labels.
	mux.HandleFunc("POST /pd/api/v1/store/{id}/label", byCaller(h.setLabels))
	// Deletes a label of a store. The body is its name as a JSON string, such as `"zone"`.
	mux.HandleFunc("DELETE /pd/api/v1/store/{id}/label", byCaller(h.deleteLabel))
	// Lists the distinct labels of the stores that are not removed.
	mux.HandleFunc("GET /pd/api/v1/labels", h.labels)
	// Lists the stores with a label that matches the regular expressions `?name=` and `?value=`.
	mux.HandleFunc("GET /pd/api/v1/labels/stores", byCaller(h.storesByLabel))
}

// addPlanRoutes adds the routes for plans.
func (h *handler) addPlanRoutes(mux *http.ServeMux) {
	// Returns the staged changes, and the last committed plan with its progress.
	mux.HandleFunc("GET /pd/api/v1/flotilla/plan", h.withPlanner(nil))
	// Stages a change, as in `{"kind": "replace", "store": 1, "new_store": 4}`. The kinds `join` and
	// `drain` have a `store`, `relabel` also has `labels`, and `replicas` has only `replicas`.
	mux.HandleFunc("POST /pd/api/v1/flotilla/plan/changes", h.withPlanner(stageChange))
	// Drops the staged changes.
	mux.HandleFunc("DELETE /pd/api/v1/flotilla/plan/changes", h.withPlanner(withoutBody((*planner.Planner).Clear)))
	// Computes what the staged changes would do, and returns that with a `fingerprint`.
	mux.HandleFunc("GET /pd/api/v1/flotilla/plan/preview", h.previewPlan)
	// Commits the staged changes, unless their basis has changed. The body is `{"fingerprint": "..."}`.
	mux.HandleFunc("POST /pd/api/v1/flotilla/plan/commit", h.withPlanner(commitPlan))
	// Pauses the committed plan.
	mux.HandleFunc("POST /pd/api/v1/flotilla/plan/pause", h.withPlanner(withoutBody((*planner.Planner).Pause)))
	// Resumes the committed plan.
	mux.HandleFunc("POST /pd/api/v1/flotilla/plan/resume", h.withPlanner(withoutBody((*planner.Planner).Resume)))
	// Cancels the committed plan, and withdraws its drains, labels and number of replicas.
	mux.HandleFunc("POST /pd/api/v1/flotilla/plan/cancel", h.withPlanner(withoutBody((*planner.Planner).Cancel)))
}

// addRegionRoutes adds the routes for regions.
func (h *handler) addRegionRoutes(mux *http.ServeMux) {
	// Lists all regions in key order, or a page of `?limit=` regions that starts at the hexadecimal
	// `?key=`.
	mux.HandleFunc("GET /pd/api/v1/regions", h.regions)
	// Returns one region.
	mux.HandleFunc("GET /pd/api/v1/region/id/{id}", h.regionByID)
	// Returns the region that holds a key. The key is URL-escaped, or hexadecimal with `?format=hex`.
	mux.HandleFunc("GET /pd/api/v1/region/key/{key}", h.regionByKey)
	// Returns the Raft state of each replica of a region, without waking a hibernating region.
	mux.HandleFunc("GET /pd/api/v1/flotilla/raft/{id}", h.regionRaft)
	// Returns the number of regions.
	mux.HandleFunc("GET /pd/api/v1/regions/count", h.regionCount)
	// Lists up to `?limit=` regions from `?key=` to `?end_key=`; a limit of 0 means all. The keys are
	// URL-escaped, or hexadecimal with `?format=hex`.
	mux.HandleFunc("GET /pd/api/v1/regions/key", h.regionsInRange)
	// Lists the regions that have a replica on a store.
	mux.HandleFunc("GET /pd/api/v1/regions/store/{id}", h.regionsOfStore)
	// Returns the regions before and after a region.
	mux.HandleFunc("GET /pd/api/v1/regions/sibling/{id}", h.siblings)
	// Lists the `?limit=` regions with the highest `writeflow`, `readflow`, `confver`, `version`,
	// `size` or `keys`.
	mux.HandleFunc("GET /pd/api/v1/regions/{measure}", h.topRegions)
	// Lists the regions that meet a condition: `miss-peer`, `extra-peer`, `down-peer`,
	// `pending-peer`, `learner-peer`, `offline-peer` or `empty-region`.
	mux.HandleFunc("GET /pd/api/v1/regions/check/{check}", h.checkRegions)
	// Returns a histogram of the sizes of regions, with buckets of `?bound=` MiB.
	mux.HandleFunc("GET /pd/api/v1/regions/check/hist-size", h.histogram(regionMeasures["size"], 10))
	// Returns a histogram of the numbers of keys in regions, with buckets of `?bound=` keys.
	mux.HandleFunc("GET /pd/api/v1/regions/check/hist-keys", h.histogram(regionMeasures["keys"], 10_000))
	// Lists the key ranges for which no region is known.
	mux.HandleFunc("GET /pd/api/v1/regions/range-holes", h.rangeHoles)
	// Reports whether the regions from the hexadecimal `?startKey=` to `?endKey=` have all their
	// replicas: `REPLICATED`, `INPROGRESS` or `PENDING`.
	mux.HandleFunc("GET /pd/api/v1/regions/replicated", h.replicated)
	// Returns the number, size and keys of the regions from `?start_key=` to `?end_key=`, in total
	// and by store. With `?count` it returns only their number.
	mux.HandleFunc("GET /pd/api/v1/stats/region", h.regionStats)
	// Splits regions at hexadecimal keys, and waits some seconds for the result. The body is
	// `{"split_keys": ["6b"]}`.
	mux.HandleFunc("POST /pd/api/v1/regions/split", h.splitRegions)
	// Spreads regions evenly over the stores. The body has `regions_id`, or the hexadecimal
	// `start_key` and `end_key`.
	mux.HandleFunc("POST /pd/api/v1/regions/scatter", h.scatterRegions)
}

// addOperatorRoutes adds the routes for operators.
func (h *handler) addOperatorRoutes(mux *http.ServeMux) {
	// Lists the running operators. `?kind=` selects `admin`, `leader` or `region`.
	mux.HandleFunc("GET /pd/api/v1/operators", h.operators)
	// Lists the operators that have ended recently, or since the Unix time `?from=`.
	mux.HandleFunc("GET /pd/api/v1/operators/records", h.operatorRecords)
	// Returns the newest operator of the region with this id.
	mux.HandleFunc("GET /pd/api/v1/operators/{id}", h.operatorOf)
	// Starts an operator, as in `{"name": "add-peer", "region_id": 2, "store_id": 4}`. The names are
	// `transfer-leader`, `add-peer`, `remove-peer`, `transfer-peer`, `transfer-region`,
	// `merge-region`, `scatter-region` and `split-region`.
	mux.HandleFunc("POST /pd/api/v1/operators", h.addOperator)
	// Cancels the operator of the region with this id.
	mux.HandleFunc("DELETE /pd/api/v1/operators/{id}", h.cancelOperator)
	// Cancels all running operators.
	mux.HandleFunc("DELETE /pd/api/v1/operators", h.cancelOperators)
}

// addTransferRoutes adds the routes for transfers of replicas.
func (h *handler) addTransferRoutes(mux *http.ServeMux) {
	// Lists up to `?limit=` replicas that are on their way to a store, by default 1,000, and the
	// total of all.
	mux.HandleFunc("GET /pd/api/v1/flotilla/transfers", h.transfers)
	// Cancels the transfer of the region with this id, and waits some seconds until the unfinished
	// replica is removed.
	mux.HandleFunc("DELETE /pd/api/v1/flotilla/transfers/{id}", h.cancelTransfer)
	// Returns the limits of each store's transfers, and where they come from.
	mux.HandleFunc("GET /pd/api/v1/flotilla/transfers/limits", h.transferLimits)
	// Changes the limits of transfers, and waits up to two seconds for the stores to apply them. The
	// body is `{"bytes_per_second": 1048576, "at_once": 2}` or `{"reset": true}`. An optional `store`
	// selects one store, and an optional `direction` is `send` or `receive`.
	mux.HandleFunc("POST /pd/api/v1/flotilla/transfers/limits", h.limitTransfers)
}

// addBalanceRoutes adds the routes for balancing and hot regions.
func (h *handler) addBalanceRoutes(mux *http.ServeMux) {
	// Explains the scheduling decisions about a region.
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/region/{id}", h.explain(byID((*explainer).Region)))
	// Explains the scheduling decisions about a store.
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/store/{id}", h.explain(byID((*explainer).Store)))
	// Explains the last decisions of a scheduler, such as `balance-leader`.
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/scheduler/{name}", h.explain(explainScheduler))
	// Lists the names of the schedulers, such as `balance-leader-scheduler`. `?status=` selects
	// `paused` or `disabled` ones, and `?timestamp=true` returns their states too.
	mux.HandleFunc("GET /pd/api/v1/schedulers", h.schedulers)
	// Adds a scheduler, as in `{"name": "evict-leader-scheduler", "store_id": 4}`.
	mux.HandleFunc("POST /pd/api/v1/schedulers", h.addScheduler)
	// Pauses a scheduler, or `all`. The body is `{"delay": 60}`, in seconds; 0 resumes it.
	mux.HandleFunc("POST /pd/api/v1/schedulers/{name}", h.pauseScheduler)
	// Removes a scheduler. A name such as `evict-leader-scheduler-4` removes only that store from it.
	mux.HandleFunc("DELETE /pd/api/v1/schedulers/{name}", h.removeScheduler)
	// Returns the state and the last decisions of every scheduler.
	mux.HandleFunc("GET /pd/api/v1/schedulers/diagnostic", h.diagnose)
	// Returns the state and the last decisions of one scheduler.
	mux.HandleFunc("GET /pd/api/v1/schedulers/diagnostic/{name}", h.diagnose)
	// Returns a scheduler's limit, or the stores of `evict-leader-scheduler` or `grant-leader-scheduler`.
	mux.HandleFunc("GET /pd/api/v1/scheduler-config/{name}/list", h.schedulerConfig)
	// Sets a scheduler's limit, as in `{"leader-schedule-limit": 8}`, or adds a store to it, as in
	// `{"store_id": 4}`.
	mux.HandleFunc("POST /pd/api/v1/scheduler-config/{name}/config", h.configureScheduler)
	// Removes a store from `evict-leader-scheduler` or `grant-leader-scheduler`.
	mux.HandleFunc("DELETE /pd/api/v1/scheduler-config/{name}/delete/{id}", h.removeScheduler)
	// Lists the regions with the most reads on every store, or on each `?store_id=`.
	mux.HandleFunc("GET /pd/api/v1/hotspot/regions/read", h.hotRegions(reads))
	// Lists the regions with the most writes on every store, or on each `?store_id=`.
	mux.HandleFunc("GET /pd/api/v1/hotspot/regions/write", h.hotRegions(writes))
	// Returns the bytes, keys and requests per second that each store reads and writes.
	mux.HandleFunc("GET /pd/api/v1/hotspot/stores", h.storeLoads)
}

// addAppRoutes adds the routes for applications.
func (h *handler) addAppRoutes(mux *http.ServeMux) {
	// Lists the applications with their keyspaces, permissions and endpoints. While permissions are on, a
	// client sees only itself.
	mux.HandleFunc("GET /pd/api/v1/flotilla/apps", h.withKeyspaces(h.listApps))
	// Takes all permissions from the user in `{"name": "shop"}`, and closes the ports that nobody else uses.
	// `drop` lists keyspaces to drop, and `dry_run` only checks. It revokes no certificates.
	mux.HandleFunc("POST /pd/api/v1/flotilla/apps/remove", h.withKeyspaces(removeApp))
	// Lets all gateways serve the etcd API for `{"keyspace": "kube"}`, and returns the port. `port` chooses it.
	mux.HandleFunc("POST /pd/api/v1/flotilla/apps/open-port", h.withKeyspaces(h.openEtcdPort))
	// Checks the same body before the keyspace is created, and retires the port of an earlier one of its name.
	mux.HandleFunc("POST /pd/api/v1/flotilla/apps/prepare-port", h.withKeyspaces(h.prepareEtcdPort))
}

// addKeyspaceRoutes adds the routes for keyspaces.
func (h *handler) addKeyspaceRoutes(mux *http.ServeMux) {
	// Lists the keyspaces with their states, quotas, sizes and load.
	mux.HandleFunc("GET /pd/api/v1/flotilla/keyspaces", h.withKeyspaces(listKeyspaces))
	// Creates a keyspace without a warning, and waits until it is enabled. The body is `{"name": "orders"}`.
	// A `kind` (`transactional`, which is the default, `raw` or `both`), a hexadecimal `prefix`, `raw`, `quota`
	// and `config` are optional.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces", h.withKeyspaces(createKeyspace(keyspaces.Create)))
	// Returns one keyspace. Here and after a change, `unconfirmed_stores` lists the stores that are behind.
	mux.HandleFunc("GET /pd/api/v1/flotilla/keyspaces/{name}", h.withKeyspaces(showKeyspace("name", keyspaces.Show)))
	// Sets one or both limits of `{"bytes": 1073741824, "requests": 2000}`. 0 removes a limit.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/{name}/quota", h.withKeyspaces(changeKeyspace(keyspaces.SetQuota)))
	// Sets one or both of `{"life_time": "15m", "follow_compaction": true}`. The life time `"0"` is
	// the cluster's.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/{name}/history", h.withKeyspaces(changeKeyspace(h.setHistory)))
	// With `{"divide": true}`, an etcd deletion that is too large for one revision takes several.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/{name}/deletions", h.withKeyspaces(changeKeyspace(keyspaces.SetDeletions)))
	// Puts feature level 8 in force. Only the commands of 0.6.0 call it, before they create or restore an etcd keyspace.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/{name}/prepare-upgrade", h.withKeyspaces(prepareKeyspaceUpgrade))
	// Makes the stores reject the requests to a keyspace.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/{name}/disable", h.withKeyspaces(setKeyspaceState(keyspace.Disabled)))
	// Serves a disabled keyspace again, and undoes its drop.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/{name}/enable", h.withKeyspaces(setKeyspaceState(keyspace.Enabled)))
	// Disables a keyspace, and deletes its data: after 24 hours with the body `{}`, or at once with
	// `{"now": true}`. An optional `id` must be that of the keyspace.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/{name}/drop", h.withKeyspaces(changeKeyspace(keyspaces.Drop)))
	// Begins without keyspaces, and with permissions off. It fails unless the scheduler and the stores have lost them.
	mux.HandleFunc("POST /pd/api/v1/flotilla/keyspaces/accept-loss", h.withKeyspaces(acceptLoss))
	// Lists up to `?limit=` keyspaces of API V2 in PD's format, beginning at the id `?page_token=`.
	mux.HandleFunc("GET /pd/api/v2/keyspaces", h.withKeyspaces(pageOfKeyspaces))
	// Creates a keyspace of API V2 with both kinds of keys, without a warning. The body is
	// `{"name": "orders"}`, with an optional `config`.
	mux.HandleFunc("POST /pd/api/v2/keyspaces", h.withKeyspaces(createKeyspace(keyspaces.PDCreate)))
	// Returns the keyspace of API V2 with this name.
	mux.HandleFunc("GET /pd/api/v2/keyspaces/{name}", h.withKeyspaces(showKeyspace("name", keyspaces.PDShow)))
	// Returns the keyspace of API V2 with this id.
	mux.HandleFunc("GET /pd/api/v2/keyspaces/id/{id}", h.withKeyspaces(showKeyspace("id", keyspaces.PDShowID)))
	// Changes the state, as in `{"state": "disabled"}`. Archiving a disabled keyspace deletes its data at once.
	mux.HandleFunc("PUT /pd/api/v2/keyspaces/{name}/state", h.withKeyspaces(changeKeyspace(keyspaces.PDSetState)))
	// Sets and deletes entries that are kept for clients, as in `{"config": {"team": "shop", "old": null}}`.
	mux.HandleFunc("PATCH /pd/api/v2/keyspaces/{name}/config", h.withKeyspaces(changeKeyspace(keyspaces.PDSetConfig)))
}

// addKeyRoutes adds the routes for browsing keys.
func (h *handler) addKeyRoutes(mux *http.ServeMux) {
	// Lists up to `?limit=` keys, at most 200, from the hexadecimal `?from=` and before `?to=`. If more
	// may follow, `next` says where. It needs the setting `console.browse-keys`.
	mux.HandleFunc("GET /pd/api/v1/flotilla/keys", h.withKeys("from", listKeys))
	// Returns the value, the lock and the newest versions of the hexadecimal `?key=`. It needs the same.
	mux.HandleFunc("GET /pd/api/v1/flotilla/keys/detail", h.withKeys("key", keyDetail))
	// Returns the revision of the etcd `?keyspace=`, its numbers of keys and leases, and ten leases from the id
	// `?lease=` on. It needs the same. With `?decode=etcd`, the two routes above show etcd's keys in place of their rows.
	mux.HandleFunc("GET /pd/api/v1/flotilla/keys/etcd", h.withKeys("", etcdKeyspace))
}

// addFigureRoutes adds the routes for the load and its history.
func (h *handler) addFigureRoutes(mux *http.ServeMux) {
	// Returns the present requests, errors, bytes and latency of the cluster and of each store.
	mux.HandleFunc("GET /pd/api/v1/flotilla/figures", h.withFigures(showFigures))
	// Returns the same for the last hour in steps of 10 s, for the cluster or for one `?store=`.
	mux.HandleFunc("GET /pd/api/v1/flotilla/history", h.withFigures(showHistory))
	// Returns the traffic of key ranges in the last `?minutes=`. `?measure=` is `requests` or `bytes`,
	// and `?traffic=` is `all`, `read` or `write`. The hexadecimal `?start=` and `?end=` select
	// regions, as do the id `?first=` and the number `?regions=`. `?unused=skip` leaves out the
	// regions that are empty and idle.
	mux.HandleFunc("GET /pd/api/v1/flotilla/heat", h.withFigures(h.showHeat))
}

// addGCRoutes adds the routes for garbage collection and transactions.
func (h *handler) addGCRoutes(mux *http.ServeMux) {
	// Returns the GC safe point, what is blocking it, and all barriers and service safe points.
	mux.HandleFunc("GET /pd/api/v1/flotilla/gc", h.withGC(h.showGC))
	// Runs a round of garbage collection, and returns the state after it.
	mux.HandleFunc("POST /pd/api/v1/flotilla/gc/run", h.withGC(h.runGC))
	// Sets or renews a GC barrier, as in `{"name": "backup", "ttl": "24h"}`. An optional
	// `at` is a timestamp as a JSON string; the default is the present.
	mux.HandleFunc("POST /pd/api/v1/flotilla/gc/holds", h.withGC(h.setHold))
	// Releases the barrier `?name=`.
	mux.HandleFunc("DELETE /pd/api/v1/flotilla/gc/holds", h.withGC(releaseHold))
	// Lists the barriers and service safe points in PD's format.
	mux.HandleFunc("GET /pd/api/v1/gc/safepoint", h.withGC(serviceSafePoints))
	// Releases the barrier or service safe point with this name.
	mux.HandleFunc("DELETE /pd/api/v1/gc/safepoint/{name}", h.withGC(deleteServiceSafePoint))
	// Ends the locks of the transaction with this start timestamp by force. The body
	// `{"dry_run": true}` returns only the plan. If the plan has a `consent`, the request that
	// executes it must repeat that value.
	mux.HandleFunc("POST /pd/api/v1/flotilla/transactions/{start}/end", h.endTransaction)
}

// addAccessRoutes adds the routes for users and permissions.
func (h *handler) addAccessRoutes(mux *http.ServeMux) {
	// Returns the grants, the revoked certificates and the recent users. It needs an administrator.
	mux.HandleFunc("GET /pd/api/v1/flotilla/access", h.withAccess((*access.Service).Show))
	// Returns this member's part of that. The leader sends this request.
	mux.HandleFunc("GET /pd/api/v1/flotilla/access/member", h.withAccess((*access.Service).Member))
	// Gives permissions, as in `{"grants": [{"user": "shop", "right": "write", "keyspace": "orders"}]}`.
	// `"outside": true` replaces the keyspace, and `hold` and `backup` have neither.
	// `{"serials": ["1f"]}` admits revoked certificates again.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/grant", h.changeAccess((*access.Service).Grant))
	// Revokes permissions and certificates. The body is the same. A certificate that the
	// cluster's own processes use needs `"force": true`. `{"users": [{"user": "alice"}]}` revokes all
	// certificates of a user, and the route above undoes that.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/revoke", h.changeAccess((*access.Service).Revoke))
	// Turns permissions on, if every store and every member can enforce them.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/enable", h.turnAccess((*access.Service).Enable))
	// Turns permissions off.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/disable", h.turnAccess((*access.Service).Disable))
	// Lets the gateways accept tokens. Permissions must be on.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/tokens/enable", h.turnAccess((*access.Service).EnableTokens))
	// Makes the gateways demand certificates again, and keeps the tokens.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/tokens/disable", h.turnAccess((*access.Service).DisableTokens))
	// Stores a token, as in `{"user": "shop", "serial": "…", "hash": "…"}`. The caller chooses the secret:
	// `flotilla_`, the serial number of 16 hexadecimal digits, `_` and 64 random digits. `hash` is its
	// SHA-256. `keyspace` and `life_seconds` are optional. To rotate a token, send `replaces` and
	// `grace_seconds` instead of the user.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/tokens/add", accessRoute(h, "a token", (*access.Service).AddToken))
	// Revokes a token, as in `{"serial": "9f2c41d07be35a68"}`.
	mux.HandleFunc("POST /pd/api/v1/flotilla/access/tokens/revoke", accessRoute(h, "a serial number", (*access.Service).RevokeToken))
}

// addRecoveryRoutes adds the routes for recovery from a lost majority.
func (h *handler) addRecoveryRoutes(mux *http.ServeMux) {
	// Recovers the regions that have lost their majority with the stores in `{"stores": [4, 5]}`.
	// Recent writes may be lost. With `"plan_only": true` it only makes a plan, which a second
	// request with `{"plan": "ID"}` executes.
	mux.HandleFunc("POST /pd/api/v1/admin/unsafe/remove-failed-stores", h.removeFailedStores)
	// Returns the stage and the plan of the newest recovery.
	mux.HandleFunc("GET /pd/api/v1/admin/unsafe/remove-failed-stores/show", h.recovery)
}

// addTopologyRoutes adds the routes for watching the topology.
func (h *handler) addTopologyRoutes(mux *http.ServeMux) {
	// Returns the changes after the revision `?after=`, or a snapshot. It waits up to `?wait=` for a
	// change. `?kind=` selects `store`, `region`, `operator`, `settings` or `plan`, and can be
	// repeated. `?skip_region_snapshot=true` leaves the regions out of a snapshot.
	mux.HandleFunc("GET /pd/api/v1/flotilla/topology", h.pollTopology)
	// Sends the same as server-sent events, until the scheduler's leader changes. The header
	// `Last-Event-ID` overrides `?after=`.
	mux.HandleFunc("GET /pd/api/v1/flotilla/topology/stream", h.streamTopology)
}

// fixed returns a route that always responds with v.
func fixed(v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, v) }
}
