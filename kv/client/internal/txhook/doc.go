// Package txhook gives package lock a step of a transaction that package client does not export.
package txhook
