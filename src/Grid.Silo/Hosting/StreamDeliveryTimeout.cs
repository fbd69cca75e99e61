using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Hosting;

/// <summary>
/// Derives the delivery timeout of the replication streams from the longest silence that a link survives. A stream that timed out
/// first would end the link sooner.
/// </summary>
internal static class StreamDeliveryTimeout
{
    /// <summary>
    /// The maximum <see cref="GridOptions.ReplicaTimeoutMs"/>, in milliseconds. 25% more is still below the Orleans response timeout of 30
    /// s.
    /// </summary>
    public const int ReplicaTimeoutMsMax = 20_000;

    /// <summary>
    /// Keeps <see cref="GridStreamOptions.DeliveryTimeMax"/> in step with the silo's settings, but never below the host's own value.
    /// </summary>
    public static void AddTo(IServiceCollection services) => services.AddOptions<GridStreamOptions>(GridConstants.StreamProvider).PostConfigure<GridSettings>(static (streams, settings) =>
    {
        TimeSpan least = streams.DeliveryTimeMax;
        Follow(settings.Current);
        settings.Changed += Follow;

        void Follow(GridOptions options) => streams.DeliveryTimeMax = For(options.MaxSyncPauseMs(), least);
    });

    /// <summary>Returns 125% of the silence, and at least <paramref name="least"/>.</summary>
    private static TimeSpan For(int silenceMs, TimeSpan least)
    {
        TimeSpan timeout = TimeSpan.FromMilliseconds(silenceMs * 1.25);
        return timeout > least ? timeout : least;
    }
}
