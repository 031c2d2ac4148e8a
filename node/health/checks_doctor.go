package health

// doctorRules are the preflight checks of the doctor command. Package doctor evaluates them.
func doctorRules() []Rule {
	return []Rule{{
		Name:    "settings",
		Worst:   Failing,
		Meaning: "The node can't start with these settings. No other checks were run.",
		Remedy:  "Fix the listed settings.",
	}, {
		Name:    "key",
		Worst:   Failing,
		Meaning: "The node can't start without a usable key.",
		Remedy:  "Set GP_KEYFILE to the node's key file. For a new node, generate one with 'gossip-price keygen'.",
	}, {
		Name:    nodeCheck,
		Worst:   Failing,
		Meaning: "The running node's own health checks report a problem.",
		Remedy:  "Run 'gossip-price status' for details.",
	}, {
		Name:    "data_folder",
		Worst:   Failing,
		Meaning: "The node can't start without a writable data directory.",
		Remedy:  "Set GP_DATADIR to a directory that the node's user owns.",
	}, {
		Name:    "database_access",
		Worst:   Warning,
		Meaning: "Another database role could alter prices, a role can't see all of them, or a month has no partition.",
		Remedy:  "Review the SQL or command in the message, and run it as the database owner.",
	}, {
		Name:    "ports",
		Worst:   Failing,
		Meaning: "The node can't start unless it can listen on its ports.",
		Remedy:  "Stop the process that uses the port, or choose another address.",
	}, {
		Name:    "bootstrap",
		Worst:   Failing,
		Meaning: "The node needs a bootstrap node to discover its peers.",
		Remedy:  "Check that the bootstrap nodes are running, and that GP_BOOTSTRAPADDR and GP_NETWORKKEY are correct.",
	}, {
		Name:    "announced",
		Worst:   Warning,
		Meaning: "Peers may be unable to connect to this node. Outbound connections still work.",
		Remedy:  "Set GP_EXTERNALADDR to the address and port where peers can reach this node.",
	}, {
		Name:    "secret_files",
		Worst:   Warning,
		Meaning: "Other users on this machine can read a secret.",
		Remedy:  "Make the node's user the file's owner, and set mode 400. In a single-user container, ignore this.",
	}}
}
