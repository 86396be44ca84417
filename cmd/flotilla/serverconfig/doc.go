// Package serverconfig defines the configuration of flotilla server, which runs the roles of a host
// in one process. Each role's own configuration is a section of it, so no key is defined twice. The
// log and the memory limit belong to the process (memory.go).
package serverconfig
