"""The verb `site import`: it moves a customer's account from another host into the cluster."""
