// Package keyspaces tests keyspaces, rights and quotas on whole clusters, as applications and
// administrators use them. It contains only tests.
package keyspaces
