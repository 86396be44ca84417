// Package plans has the command flotilla plan, which stages changes of the cluster, shows what they
// would do, commits them and follows them. The scheduler does all the computing.
package plans
