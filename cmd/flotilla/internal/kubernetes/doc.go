// Package kubernetes implements the hidden commands that the Jobs of deploy/helm run, because the
// image has no shell.
//
// flotilla kubernetes rollout replaces the outdated pods of the schedulers and the stores. It keeps
// no state: each round reads the pods, lets nextStep name the candidates, and deletes the first one
// that can stop. A verdict of can-stop reserves nothing, so two rules keep it true until the deletion:
//
//   - Only the oldest pod of a rollout acts.
//   - No pod is checked while another of its role is being deleted. That one may still respond, and
//     would count toward a majority.
//
// flotilla kubernetes check-stores runs before Helm changes anything. It fails if the new number of
// pods would stop a store that is still part of the cluster. Otherwise it deletes the Jobs of
// earlier revisions.
//
// A chart may run with the image of another release. So the commands get no new flags or names, which
// an older image would reject.
//
// The names of the objects are those in deploy/helm/templates.
package kubernetes
