using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Grid.Silo.Time;

/// <summary>
/// A time provider whose UTC time is monotonic. Orleans uses UTC time to schedule the collection of idle grains; after the wall clock is
/// set back, no grain could be activated until the clock caught up.
/// </summary>
internal sealed class SteadyTime(TimeProvider time) : TimeProvider
{
    /// <summary>The service key of the Orleans activation management clock.</summary>
    private const string ActivationManagement = "Orleans.ActivationManagement";

    private readonly DateTimeOffset _began = time.GetUtcNow();
    private readonly long _beganAt = time.GetTimestamp();

    /// <inheritdoc/>
    public override long TimestampFrequency => time.TimestampFrequency;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => time.LocalTimeZone;

    /// <summary>Registers the provider with Orleans.</summary>
    public static void AddTo(IServiceCollection services) =>
        services.TryAddKeyedSingleton<TimeProvider>(
            ActivationManagement, static (provider, _) => new SteadyTime(provider.GetRequiredService<TimeProvider>()));

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => _began + time.GetElapsedTime(_beganAt);

    /// <inheritdoc/>
    public override long GetTimestamp() => time.GetTimestamp();

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => time.CreateTimer(callback, state, dueTime, period);
}
