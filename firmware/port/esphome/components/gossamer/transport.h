// The ways between boards. Every frame goes to all boards, and names the one that it is for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "esphome/core/defines.h"
#include "esphome/core/version.h"

#ifdef USE_GOSSAMER_UDP
#include "esphome/components/network/util.h"
#include "esphome/components/udp/udp_component.h"
#endif
#ifdef USE_GOSSAMER_ESPNOW
#include "esphome/components/espnow/espnow_component.h"
#endif
#ifdef USE_GOSSAMER_MQTT
#include "esphome/components/mqtt/mqtt_client.h"
#endif

namespace esphome::gossamer
{

// All calls, also those of `hear`, are in ESPHome's loop.
class Transport
{
  public:
    using Hear = std::function<void(const uint8_t *packet, size_t len)>;

    virtual void open(Hear hear) = 0;
    virtual bool is_up() = 0;
    virtual void send(const uint8_t *frame, size_t len) = 0; // it may be lost

    // Whether a frame should wait for those before it.
    virtual bool is_busy()
    {
        return false;
    }
};

#ifdef USE_GOSSAMER_UDP
class UdpTransport : public Transport
{
  public:
    explicit UdpTransport(udp::UDPComponent *udp) : udp_(udp)
    {
        udp->set_should_broadcast();
        udp->set_should_listen();
    }

    void open(Hear hear) override
    {
        udp_->add_listener([hear](std::span<const uint8_t> packet) { hear(packet.data(), packet.size()); });
    }

    bool is_up() override
    {
        return udp_->is_ready() && network::is_connected();
    }

    void send(const uint8_t *frame, size_t len) override
    {
        udp_->send_packet(frame, len);
    }

  private:
    udp::UDPComponent *udp_;
};
#endif

#ifdef USE_GOSSAMER_ESPNOW
// ESPHome passes a broadcast to one handler or the other, by whether the sender is among its peers.
class EspNowTransport : public Transport, espnow::ESPNowUnknownPeerHandler, espnow::ESPNowBroadcastHandler
{
  public:
    explicit EspNowTransport(espnow::ESPNowComponent *espnow) : espnow_(espnow)
    {
    }

    void open(Hear hear) override
    {
        hear_ = std::move(hear);
        espnow_->register_unknown_peer_handler(this);
        espnow_->register_broadcast_handler(this);
    }

    bool is_up() override
    {
        return espnow_->is_ready() && !espnow_->is_disabled();
    }

    void send(const uint8_t *frame, size_t len) override
    {
        const auto on_sent = [this](esp_err_t) { is_sending_ = false; };
        is_sending_ = espnow_->send(espnow::ESPNOW_BROADCAST_ADDR, frame, len, on_sent) == ESP_OK;
    }

    // ESPHome sends one packet per loop, and drops with an error what its queue of 15 does not hold.
    bool is_busy() override
    {
        return is_sending_;
    }

  private:
#if ESPHOME_VERSION_CODE >= VERSION_CODE(2026, 7, 0)
    using Size = uint16_t;
#else
    using Size = uint8_t;
#endif

    bool on_unknown_peer(const espnow::ESPNowRecvInfo &info, const uint8_t *data, Size size) override
    {
        return on_broadcast(info, data, size);
    }

    bool on_broadcast(const espnow::ESPNowRecvInfo &, const uint8_t *data, Size size) override
    {
        hear_(data, size);
        return false; // other components may want it, too
    }

    espnow::ESPNowComponent *espnow_;
    Hear hear_;
    bool is_sending_{false};
};
#endif

#ifdef USE_GOSSAMER_MQTT
class MqttTransport : public Transport
{
  public:
    MqttTransport(mqtt::MQTTClientComponent *client, const char *topic) : client_(client), topic_(topic)
    {
    }

    void open(Hear hear) override
    {
        client_->subscribe(topic_, [hear](const std::string &, const std::string &payload) {
            hear(reinterpret_cast<const uint8_t *>(payload.data()), payload.size());
        });
    }

    bool is_up() override
    {
        return client_->is_connected();
    }

    void send(const uint8_t *frame, size_t len) override
    {
        (void)client_->publish(topic_, reinterpret_cast<const char *>(frame), len);
    }

  private:
    mqtt::MQTTClientComponent *client_;
    const char *topic_;
};
#endif

} // namespace esphome::gossamer
