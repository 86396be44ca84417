// Package ready has the command `flotilla ready`, which asks one server whether it is ready or live.
//
// It exists for the probes of containers: the image has no curl, and an HTTP probe of Kubernetes
// cannot send a certificate.
package ready
