// Package newerfields reads the fields of requests that are newer than the generated code.
package newerfields
