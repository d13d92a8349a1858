"""An I2C bus for the platform `host`, with a simulated MPU-6050 on a motor."""

import esphome.codegen as cg
import esphome.config_validation as cv
from esphome.components import i2c

AUTO_LOAD = ["i2c"]
Shaken = cg.esphome_ns.namespace("shaken").class_("Shaken", i2c.I2CBus)
CONFIG_SCHEMA = cv.Schema({cv.GenerateID(): cv.declare_id(Shaken)})

# ESPHome's own bus would open a device of this machine. Only its classes are needed.
i2c.CONFIG_SCHEMA = cv.Schema({})
i2c.FINAL_VALIDATE_SCHEMA = None
i2c.to_code = None


async def to_code(config):
    cg.add_define("USE_I2C")
    cg.new_Pvariable(config["id"])
