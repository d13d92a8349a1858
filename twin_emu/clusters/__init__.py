"""Run emulated nodes on other machines, and write the manifests that start them."""
