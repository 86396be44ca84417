#!/bin/sh
# Replaces the outdated pods of the schedulers or the stores, each only when every majority remains
# without it. It ends when all pods are up to date and ready; see deploy/kubernetes/README.md.
#
# It keeps no state, so you can interrupt it and run it again. Run only one at a time.
set -eu

role=${1:-}
namespace=${NAMESPACE:-flotilla}
timeout=${TIMEOUT:-900}

usage() {
	echo "usage: [NAMESPACE=flotilla] [TIMEOUT=seconds for each pod] $0 scheduler|store" >&2
	exit 2
}
case $#,$role in 1,scheduler | 1,store) ;; *) usage ;; esac
case $timeout in *[!0-9]* | 0?*) usage ;; esac

k() { kubectl -n "$namespace" "$@"; }

fail() {
	echo "$0: $*" >&2
	exit 1
}

read_statefulset() {
	fields=$(k get "statefulset/$role" -o 'jsonpath={.spec.updateStrategy.type},{.metadata.generation},{.status.observedGeneration},{.status.updateRevision},{.spec.replicas},{.status.availableReplicas}')
	IFS=, read -r strategy generation observed wanted replicas available <<-END
		$fields
	END
	[ "$strategy" = OnDelete ] || fail "statefulset/$role replaces its pods without a check: apply a manifest with the update strategy OnDelete"
}

# read_pods sorts the outdated pods into $stopped, $unready and $ready. $coming lists the pods that
# Kubernetes is deleting, creating or starting, and $leaving is set if it is deleting one. $unproven
# is set if no process runs in a pod that is up to date.
read_pods() {
	stopped='' unready='' ready='' coming='' leaving='' unproven=''
	i=$replicas
	while [ "$i" -gt 0 ]; do
		i=$((i - 1))
		pod=$role-$i
		fields=$(k get "pod/$pod" --ignore-not-found -o 'jsonpath={.metadata.labels.controller-revision-hash},{.metadata.deletionTimestamp},{.status.conditions[?(@.type=="Ready")].status},{.status.containerStatuses[*].state.running.startedAt}')
		IFS=, read -r revision deleted is_ready running <<-END
			$fields
		END

		if [ -z "$revision" ] || [ -n "$deleted" ]; then
			coming="$coming $pod" leaving=$leaving$deleted
		elif [ "$revision" = "$wanted" ]; then
			[ "$is_ready" = True ] || coming="$coming $pod"
			[ -n "$running" ] || unproven=yes
		elif [ "$is_ready" = True ]; then
			ready="$ready $pod"
		elif [ -n "$running" ]; then
			unready="$unready $pod"
		else
			stopped="$stopped $pod"
		fi
	done
}

# can_stop runs the check for a pod in the first scheduler that has the command, and sets $why.
can_stop() {
	kind=member name=$1 older=''
	[ "$role" = scheduler ] || kind=store name=$1.store.$namespace.svc:20160

	for scheduler in scheduler-2 scheduler-1 scheduler-0; do
		why=$(k exec "$scheduler" -- flotilla "$kind" can-stop "$name" 2>&1) && return 0
		case $why in
		*"unknown command"*) older=$scheduler ;;
		*"flotilla: "*) return 1 ;;
		esac
	done
	[ -n "$older" ] && can_stop_with_older_image "$1"
}

# Images up to release 0.3.0 lack can-stop, so the whole cluster must be healthy instead. A
# scheduler must also not lead: the leader and its other follower are then a majority that works.
can_stop_with_older_image() {
	why=$(k exec "$older" -- flotilla member list 2>&1) || return 1
	if echo "$why" | grep -q "^ *$1 .*leader"; then
		why=$(k exec "$older" -- flotilla member transfer 2>&1) || return 1
	fi

	why=$(k exec "$older" -- flotilla status --check 2>&1) || return 1
	why="the cluster is healthy; the schedulers' image is too old for can-stop"
}

# choose sets $next to a pod that may be deleted now, if there is one, and $why to the reason.
choose() {
	next=''
	# A template that fails must not reach a second pod, which would have started again with its old one.
	for pod in $stopped; do
		[ -z "$unproven" ] || break
		next=$pod why="no process runs in it"
		return
	done

	# A pod that is being deleted may still respond, and the check would count on it.
	if [ -n "$unready" ] && [ -z "$leaving" ]; then
		candidates=$unready
	elif [ -n "$coming" ]; then
		candidates='' why="not ready:$coming"
	elif [ "${available:-0}" -lt "$replicas" ]; then
		candidates='' why="a pod has not been ready for minReadySeconds"
	else
		candidates=$ready
	fi

	for pod in $candidates; do
		if can_stop "$pod"; then
			next=$pod
			return
		fi
	done
}

since=$(date +%s) said=''
while :; do
	read_statefulset
	next='' why="Kubernetes has not seen the change yet"
	if [ "$generation" = "$observed" ]; then
		read_pods
		[ -n "$stopped$unready$ready$coming" ] || break
		choose
	fi

	if [ -n "$next" ]; then
		echo "replacing $next: $why"
		k delete "pod/$next" --wait=false
		since=$(date +%s) said=''
		continue
	fi

	[ $(($(date +%s) - since)) -lt "$timeout" ] || fail "no progress for $timeout seconds: $why"
	[ "$why" = "$said" ] || echo "waiting: $why"
	said=$why
	sleep 1
done
echo "all $replicas pods of statefulset/$role are up to date and ready"
