// The actions, the condition and the buttons of the block `gossamer:`.
#pragma once

#include "esphome/components/button/button.h"
#include "esphome/core/automation.h"
#include "fleet.h"

namespace esphome::gossamer
{

template <typename... Ts> class LabelAction : public Action<Ts...>, public Parented<Fleet>
{
  public:
    TEMPLATABLE_VALUE(std::string, name)
    TEMPLATABLE_VALUE(uint32_t, last)

    void play(const Ts &...x) override
    {
        this->parent_->label(this->name_.value(x...), this->last_.value_or(x..., 0));
    }
};

template <typename... Ts> class UndoAction : public Action<Ts...>, public Parented<Fleet>
{
  public:
    void play(const Ts &...) override
    {
        this->parent_->undo();
    }
};

template <typename... Ts> class ForgetAction : public Action<Ts...>, public Parented<Fleet>
{
  public:
    TEMPLATABLE_VALUE(uint16_t, board)

    void play(const Ts &...x) override
    {
        this->parent_->forget(this->board_.optional_value(x...));
    }
};

template <typename... Ts> class StartAction : public Action<Ts...>, public Parented<Fleet>
{
  public:
    void play(const Ts &...) override
    {
        this->parent_->start_listening();
    }
};

template <typename... Ts> class StopAction : public Action<Ts...>, public Parented<Fleet>
{
  public:
    void play(const Ts &...) override
    {
        this->parent_->stop_listening();
    }
};

template <typename... Ts> class IsListeningCondition : public Condition<Ts...>, public Parented<Fleet>
{
  public:
    bool check(const Ts &...) override
    {
        return this->parent_->is_listening();
    }
};

class TeachButton : public button::Button
{
  public:
    TeachButton(Fleet *fleet, const char *name) : fleet_(fleet), class_(name)
    {
    }

  protected:
    void press_action() override
    {
        fleet_->teach(class_);
    }

  private:
    Fleet *fleet_;
    const char *class_;
};

class UndoButton : public button::Button, public Parented<Fleet>
{
  protected:
    void press_action() override
    {
        parent_->undo();
    }
};

} // namespace esphome::gossamer
