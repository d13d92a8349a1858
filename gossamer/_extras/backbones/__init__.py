"""Do the work of `gossamer fleet backbone`: turn a pretrained file that the user obtained into a fleet's front end."""
