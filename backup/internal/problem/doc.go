// Package problem makes the errors of backup and restore, each with a code and with advice.
package problem
