// Package keyspaces has the command flotilla keyspace, which creates, shows, limits and drops
// keyspaces. The scheduler checks every request; the commands only ask before a step that is final.
package keyspaces
