#include "gossamer_node.h"
#include "last_panic.h"

void app_main(void)
{
    gossamer_node_report(last_panic_take());
    gossamer_node_start();
}
