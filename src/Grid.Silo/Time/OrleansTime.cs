using Grid.Node.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Grid.Silo.Time;

/// <summary>
/// The time provider of Orleans' own background loops, whose timers share the silo's wake-ups: see <see cref="AlignedTime"/>. Grain timers
/// and reminders do not use it.
/// </summary>
/// <param name="time">The silo's clock.</param>
/// <param name="isMembership">Whether this is the membership clock, whose only frequent timer checks for a stalled thread pool.</param>
internal sealed class OrleansTime(TimeProvider time, bool isMembership) : TimeProvider
{
    private const string Membership = "Orleans.Membership";

    /// <summary>The service keys of the clocks for membership, maintenance loops and the check for expired calls.</summary>
    private static readonly string[] Keys = [Membership, "Orleans.SystemTimers", "Orleans.Messaging"];

    /// <inheritdoc/>
    public override long TimestampFrequency => time.TimestampFrequency;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => time.LocalTimeZone;

    /// <summary>Registers the provider with Orleans, for the clocks that the application has not replaced.</summary>
    public static void AddTo(IServiceCollection services)
    {
        foreach (string key in Keys)
            services.TryAddKeyedSingleton<TimeProvider>(key, Create);

        static OrleansTime Create(IServiceProvider provider, object? key) =>
            new(provider.GetRequiredService<TimeProvider>(), isMembership: key is Membership);
    }

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => time.GetUtcNow();

    /// <inheritdoc/>
    public override long GetTimestamp() => time.GetTimestamp();

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        bool isStallCheck = isMembership && period.TotalMilliseconds is > 0 and <= AlignedTime.CheckBeatMs;
        return (isStallCheck ? AlignedTime.ForChecks(time) : AlignedTime.Of(time)).CreateTimer(callback, state, dueTime, period);
    }
}
