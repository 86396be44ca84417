// Package loop drives a store's goroutines and carries items between them.
//
// A Loop does its work in steps, so that Run can drive it in a process and a simulator can
// drive it by hand. A Queue feeds a Loop with batches. A Worker is a bounded queue for
// background jobs, which it runs one at a time. No sender ever blocks.
package loop
