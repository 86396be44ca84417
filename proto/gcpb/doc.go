// Package gcpb holds the messages of garbage collection that the pinned kvproto lacks.
//
// The newer kvproto that has them does not compile beside the released client-go, so a program
// could not hold both that client and an embedded cluster. The messages here are plain structs:
// the protobuf runtime derives their encoding from the field tags. Calls whose messages have the
// same fields share one type.
package gcpb
