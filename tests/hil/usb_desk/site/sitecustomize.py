"""Connect every Python process that a test starts to the test's desk."""

import os

import usb_driver

for owner, name, replacement in usb_driver.replacements(os.environ["GOSSAMER_TEST_DESK"]):
    setattr(owner, name, replacement)
