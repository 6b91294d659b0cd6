//! Stand-ins for the RDMA types in a build without the feature `verbs`. They can never be constructed.

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use twinrail_datapath::rail::verbs::VerbsConfig;
use twinrail_proto::rail::command::Place;

use super::Heard;
use crate::commands::Parcel;

#[derive(Debug)]
pub enum LocalPort {}

pub enum Transfer {}

impl LocalPort {
    pub fn find(_own: IpAddr, _config: &VerbsConfig) -> io::Result<Self> {
        Err(io::Error::other("this program was built without the feature `verbs`"))
    }

    pub fn check(&self) -> io::Result<()> {
        match *self {}
    }
}

impl Transfer {
    pub fn new(port: &Arc<LocalPort>, _asks: bool, _is_optional: bool) -> io::Result<Self> {
        match **port {}
    }

    pub fn meeting(&self) -> Parcel {
        match *self {}
    }

    pub fn may_be_declined(&self) -> bool {
        match *self {}
    }

    pub fn has_unread_data(&self) -> bool {
        match *self {}
    }

    pub fn has_worked(&self) -> bool {
        match *self {}
    }

    pub fn lend(&mut self, _parcel: &Parcel) -> Option<Place> {
        match *self {}
    }

    pub fn hear(&mut self, _parcel: Parcel) -> io::Result<Heard> {
        match *self {}
    }

    pub fn turn(&mut self, _into: &mut Vec<Parcel>) -> io::Result<Option<Parcel>> {
        match *self {}
    }
}

impl AsFd for Transfer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match *self {}
    }
}
