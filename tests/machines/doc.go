// Package machines builds an administrator's workstation and its hosts out of Linux's namespaces.
// It needs root, version 2 of cgroups, and this machine's systemd and ip.
//
// The workstation's network has the hosts 10.0.0.1 to 10.0.0.99, also called host1.test and so on,
// and no way out. A host begins as a copy of the workstation, boots its own systemd, and shares only
// /mnt. These commands act on hosts:
//
//	ssh root@HOST COMMAND   a stand-in; the first call boots the host
//	scp FROM... TO          a stand-in
//	add-disk ADDRESS SIZE   gives a host that has not booted a file system at /var/lib/flotilla
//	power-off ADDRESS       ends a host without any notice to its peers
//	power-on ADDRESS        boots it again; a power cut loses no unsynced data here
//	suspend ADDRESS on|off  stops its processes and its network, as a hypervisor does
//	cut-link A B on|off     drops all packets between two hosts
//
// Outside its namespaces the package creates only a cgroup and the loop devices of the disks, which
// end with the workstation.
package machines
