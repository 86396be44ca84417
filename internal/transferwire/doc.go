// Package transferwire is what stores and the scheduler tell each other about transfers of replicas.
//
// It travels as JSON in fields of package extpb, which other programs and older releases ignore.
package transferwire
