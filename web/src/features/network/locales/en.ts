export const en = {
  "title": "Network",
  "subtitle": "The nodes that this node knows, and what runs on them.",
  "thisNode": "This node",
  "more": "More actions",
  "cancel": "Cancel",
  "done": "Done",
  "roles": {
    "admin": "Admin",
    "member": "Member",
    "none": "Not a member"
  },
  "tiles": {
    "nodes": "Nodes",
    "nodesHint": "Including this node",
    "alive": "Alive",
    "failing_one": "{{count}} is not responding",
    "failing_other": "{{count}} are not responding",
    "noneFailing": "No failures",
    "latency": "Median latency",
    "latencyHint": "Round trip from this node",
    "role": "This node’s role",
    "noAddress": "Accepts no peer connections"
  },
  "start": {
    "title": "This node is not in a network",
    "description": "Members of a network run applications on each other’s machines. Create a network here and invite other nodes, or join one with a token from its admin node."
  },
  "create": {
    "action": "Create network",
    "description": "This node becomes the admin node. It holds the key of the network’s certificate authority and issues join tokens.",
    "done": "Created the network"
  },
  "join": {
    "action": "Join network",
    "description": "Create a join token on an admin node, on its Network page or with iarnet network token.",
    "token": "Join token",
    "done": "Joined the network"
  },
  "leave": {
    "action": "Leave network",
    "description": "This node keeps its ID and its applications, but loses its connections to the other members. It needs a new token to join again.",
    "force": "Leave even if no other admin node is running",
    "done": "Left the network"
  },
  "add": {
    "action": "Add peer",
    "description": "This node contacts the address now and after every restart. That grants no trust: only members can run applications.",
    "address": "Address",
    "hint": "The other node’s peer address, as host:port.",
    "done": "Added {{name}}"
  },
  "map": {
    "title": "Map",
    "label": "Map of the network",
    "description": "Links and latencies as seen from this node.",
    "connected": "Link open",
    "indirect": "No open link",
    "idle": "No applications",
    "truncated": "Showing {{shown}} of {{total}} nodes",
    "zoomIn": "Zoom in",
    "zoomOut": "Zoom out",
    "fit": "Fit to view"
  },
  "node": {
    "list": "Nodes",
    "name": "Name",
    "id": "ID",
    "status": "Status",
    "role": "Role",
    "address": "Address",
    "joinAddress": "Join address",
    "latency": "Latency",
    "capacity": "Capacity",
    "apps": "Applications",
    "seen": "Last seen",
    "region": "Region",
    "version": "Version",
    "link": "Link",
    "load": "CPU load",
    "freeMemory": "Available memory",
    "certificate": "Certificate expires",
    "network": "Network ID",
    "details": "Details",
    "workloads": "What runs here",
    "guests": "For other members: {{names}}",
    "resources": "Resources",
    "noResources": "This node offers no resources.",
    "unverified": "This peer is not a member of this node’s network. Its description is unverified, and nothing runs on it. To make it a member, join it with a token."
  },
  "peer": {
    "test": "Test connection",
    "answered": "Answered in {{latency}}",
    "remove": "Remove",
    "removeTitle": "Remove {{name}}?",
    "removeDescription": "This node forgets the peer and the addresses that were added for it. Nothing is revoked: it is listed again if it returns.",
    "removed": "Removed {{name}}",
    "stillListed": "Removed the address. {{name}} stays listed while it is running.",
    "revoke": "Revoke membership",
    "revokeTitle": "Revoke {{name}}?",
    "revokeDescription": "Every member closes its connections to this node and refuses its key from now on. This cannot be undone.",
    "revoked": "Revoked {{name}}"
  },
  "tokens": {
    "title": "Join tokens",
    "create": "Create join token",
    "createDescription": "A node that redeems the token becomes a member of this network.",
    "validity": "Valid for",
    "ttl": {
      "1h": "1 hour",
      "24h": "24 hours",
      "168h": "7 days"
    },
    "uses": "Number of nodes",
    "admin": "Invite as admin nodes",
    "adminWarning": "Admin nodes receive the key of the certificate authority, so they can admit and revoke any node.",
    "created": "Copy the token now",
    "createdDescription": "It is shown only once. The other node must be able to reach {{address}}.",
    "paste": "Paste it on the other node’s Network page:",
    "run": "Or run this there:",
    "empty": "No join tokens",
    "emptyDescription": "Create one to invite another node.",
    "usage": "Used {{used}} of {{uses}}",
    "expires": "Expires {{time}}",
    "status": {
      "active": "Active",
      "used": "Used",
      "expired": "Expired"
    },
    "revoke": "Revoke",
    "revokeLabel": "Revoke token {{id}}",
    "revokeDescription": "No node can join with it any more. Nodes that already joined stay members."
  },
  "events": {
    "title": "Node events",
    "empty": "No events yet",
    "emptyDescription": "Joins, failures and membership changes appear here.",
    "older": "Show older events"
  }
};
