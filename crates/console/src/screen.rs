//! The list of screens. To add one, implement [`Screen`] in a new file and add it to the list.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "a screen handles its own keys and ignores the others"
)]

use std::any::Any;

use crate::navigation::ScreenId;
use crate::tab::{Screen, ScreenInfo};

pub mod audit;
mod charts;
mod level;
mod time_axis;
pub(crate) use level::style_for_alarm_level;
pub mod conflicts;
pub mod overview;
pub mod purchase;
pub mod record;
pub mod records;
pub mod rules;
pub mod settlement;
pub mod ticket;

#[derive(Debug)]
pub struct Screens {
    pub tabs: Vec<Box<dyn Screen>>,
    /// The page that any screen can open for a payment.
    pub purchase: purchase::PurchasePage,
}

impl Default for Screens {
    fn default() -> Self {
        let tabs: Vec<Box<dyn Screen>> = vec![
            Box::new(overview::OverviewScreenState::default()),
            Box::new(records::RecordsScreenState::default()),
            Box::new(records::RecordsScreenState::for_unknown_outcome_tab()),
            Box::new(conflicts::ConflictsScreenState::default()),
            Box::new(rules::RulesScreenState::default()),
            Box::new(settlement::SettlementScreenState::default()),
            Box::new(ticket::TicketScreenState::default()),
            Box::new(audit::AuditScreenState::default()),
        ];
        Self {
            tabs,
            purchase: purchase::PurchasePage::default(),
        }
    }
}

impl Screens {
    pub(crate) fn tab_names(&self) -> Vec<ScreenInfo> {
        self.tabs.iter().map(|screen| screen.name()).collect()
    }

    pub fn get(&self, id: ScreenId) -> Option<&dyn Screen> {
        Some(
            self.tabs
                .iter()
                .find(|screen| screen.name().id == id)?
                .as_ref(),
        )
    }

    pub fn get_mut(&mut self, id: ScreenId) -> Option<&mut dyn Screen> {
        Some(
            self.tabs
                .iter_mut()
                .find(|screen| screen.name().id == id)?
                .as_mut(),
        )
    }

    /// Returns the state of the screen with this id, if that state has the type `S`.
    pub fn downcast_screen<S: Screen>(&self, id: ScreenId) -> Option<&S> {
        let screen: &dyn Any = self.get(id)?;
        screen.downcast_ref()
    }

    /// Returns the screen with this id if it is one of the two record lists, Stuck or Unknown.
    pub fn record_list(&self, id: ScreenId) -> Option<&records::RecordsScreenState> {
        self.downcast_screen(id)
    }

    pub(crate) fn log_screen_mut(&mut self) -> Option<&mut audit::AuditScreenState> {
        let screen: &mut dyn Any = self.get_mut(ScreenId::AUDIT_LOG)?;
        screen.downcast_mut()
    }

    pub fn ticket_screen_mut(&mut self) -> Option<&mut ticket::TicketScreenState> {
        let screen: &mut dyn Any = self.get_mut(ScreenId::SUPPORT_TICKET)?;
        screen.downcast_mut()
    }
}
