// Package transferwire is what stores and the scheduler tell each other about transfers of replicas.
//
// It travels in the unknown fields of PD's messages, which other programs and older releases ignore.
package transferwire
