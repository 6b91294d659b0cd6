//! The quality of rail paths.

use super::duration;
use crate::domain::{Grade, PathGrades, PathQuality};
use crate::grpc::v1::{self, PathGrade};

pub fn write_path_quality(quality: PathQuality) -> v1::PathQuality {
    let PathQuality { grades, receive_loss_permille, send_loss_permille, round_trip, needs_patience: _ } = quality;
    let PathGrades { link, control_port, disk_port, tunnel_port } = grades;
    v1::PathQuality {
        receive_loss: f64::from(receive_loss_permille) / 1000.0,
        send_loss: f64::from(send_loss_permille) / 1000.0,
        round_trip: round_trip.map(duration),
        link: write_grade(link).into(),
        control_port: write_grade(control_port).into(),
        disk_port: write_grade(disk_port).into(),
        tunnel_port: write_grade(tunnel_port).into(),
    }
}

pub fn read_path_grades(quality: &v1::PathQuality) -> PathGrades {
    PathGrades {
        link: read_grade(quality.link()),
        control_port: read_grade(quality.control_port()),
        disk_port: read_grade(quality.disk_port()),
        tunnel_port: read_grade(quality.tunnel_port()),
    }
}

pub fn write_grade(grade: Grade) -> PathGrade {
    match grade {
        Grade::Good => PathGrade::Good,
        Grade::Recovering => PathGrade::Recovering,
        Grade::Marginal => PathGrade::Marginal,
        Grade::Poor => PathGrade::Poor,
        Grade::Blocked => PathGrade::Blocked,
    }
}

pub fn read_grade(grade: PathGrade) -> Grade {
    match grade {
        PathGrade::Unspecified | PathGrade::Good => Grade::Good,
        PathGrade::Recovering => Grade::Recovering,
        PathGrade::Marginal => Grade::Marginal,
        PathGrade::Poor => Grade::Poor,
        PathGrade::Blocked => Grade::Blocked,
    }
}
