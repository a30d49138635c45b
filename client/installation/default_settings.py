"""What a new cluster's file says without being asked. The demo has the same, so this module imports nothing.

The program's own defaults stay as they are, so that old files keep their meaning.
"""

# Only for a new cluster: the lease cannot change while it runs, and its sites keep their PHP and the servers that they use.
# The lease lets a data node pause for 2.4 s, and its disk for 18 s.
OF_CLUSTER = {"network": "wireguard", "lease": "6s", "php-version": "8.4", "port-25": "closed"}
OF_SITES = {"idle-stop": "15m", "ports": "by-user", "unknown-hosts": "refuse", "new-site": "quota=5G balance=sticky rewrite=front-controller",
            "client-requests": "100", "client-connections": "400", "login-limit": "60/10m",
            "updates": "https://security.debian.org/debian-security"}
