// Package gcpb holds the messages of garbage collection that the pinned kvproto lacks.
package gcpb
