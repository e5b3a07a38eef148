//! Log output and metrics. Both are global to the process and start once.

mod buckets;
mod catalogue;
mod first_values;
mod log;
mod log_queue;

pub use buckets::BUCKETS;
pub use catalogue::{Kind, METRICS, Metric};
pub use log::{LevelError, log_filter, set_log_filter, start_log};
pub use log_queue::{flush_log, write_error};

use metrics_exporter_prometheus::{BuildError, Matcher, PrometheusBuilder, PrometheusHandle};
use std::sync::OnceLock;

/// Exporter with the buckets of the histograms.
fn builder() -> Result<PrometheusBuilder, BuildError> {
    BUCKETS.iter().try_fold(PrometheusBuilder::new(), |builder, (name, bounds)| {
        builder.set_buckets_for_metric(Matcher::Full((*name).to_owned()), bounds)
    })
}

/// Handle that renders all metrics; `None` if another recorder was installed first.
pub fn metrics_handle() -> Option<PrometheusHandle> {
    static HANDLE: OnceLock<Option<PrometheusHandle>> = OnceLock::new();

    HANDLE
        .get_or_init(|| {
            let recorder = builder().ok()?.build_recorder();
            let handle = recorder.handle();
            let installed = metrics::set_global_recorder(recorder).is_ok();
            if installed {
                describe();
                first_values::register();
            }
            installed.then_some(handle)
        })
        .clone()
}

/// Registers the meaning of every metric.
fn describe() {
    for (name, kind, _, meaning) in METRICS {
        match kind {
            Kind::Counter => metrics::describe_counter!(*name, *meaning),
            Kind::Gauge => metrics::describe_gauge!(*name, *meaning),
            Kind::Histogram => metrics::describe_histogram!(*name, *meaning),
        }
    }
}
