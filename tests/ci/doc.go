// Package ci tests the script .ci/run with small tables of parts. It also checks the real table,
// .ci/parts, and the make targets that lead to it.
package ci
