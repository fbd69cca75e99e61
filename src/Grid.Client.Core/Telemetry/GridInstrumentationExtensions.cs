using Grid.Client.Telemetry;

namespace OpenTelemetry.Metrics
{
    /// <summary>Extension methods that enable Grid metrics in OpenTelemetry.</summary>
    public static class GridMeterProviderBuilderExtensions
    {
        /// <summary>
        /// Subscribes to the <see cref="GridTelemetry.MeterName"/> meter. Clients report calls, and silos also report shards, copies and
        /// replication.
        /// </summary>
        /// <param name="builder">The builder.</param>
        public static MeterProviderBuilder AddGridInstrumentation(this MeterProviderBuilder builder)
        {
            ArgumentNullException.ThrowIfNull(builder);
            return builder.AddMeter(GridTelemetry.MeterName);
        }
    }
}

namespace OpenTelemetry.Trace
{
    /// <summary>Extension methods that enable Grid traces in OpenTelemetry.</summary>
    public static class GridTracerProviderBuilderExtensions
    {
        /// <summary>
        /// Subscribes to the <see cref="GridTelemetry.ActivitySourceName"/> source, which traces calls, batches, shards, acknowledgements
        /// and syncs.
        /// </summary>
        /// <param name="builder">The builder.</param>
        public static TracerProviderBuilder AddGridInstrumentation(this TracerProviderBuilder builder)
        {
            ArgumentNullException.ThrowIfNull(builder);
            return builder.AddSource(GridTelemetry.ActivitySourceName);
        }
    }
}
