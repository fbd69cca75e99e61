using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;

namespace Grid.Client.OrleansInternals;

/// <summary>Keeps a client's connection timeout short, but long enough for gateways that are only slow. Thread-safe.</summary>
/// <remarks>
/// Orleans applies the timeout to the whole handshake, and reads it for each attempt. With a fixed one, a gateway that always needs longer
/// could never be reached. The timeout therefore grows while the client starts or no gateway responds, when a short one gains nothing.
/// Otherwise, it allows for the handshakes that have succeeded lately.
/// </remarks>
internal sealed class ConnectTimeout(TimeProvider time)
{
    /// <summary>
    /// Replaces Orleans' 5 s, and still allows one retransmission. A host that has vanished neither accepts nor refuses connections, and
    /// messages wait for the timeout.
    /// </summary>
    public static readonly TimeSpan Min = TimeSpan.FromSeconds(2);

    public static readonly TimeSpan Max = TimeSpan.FromSeconds(15);

    /// <summary>The time after the last slow handshake or silent probe at which the timeout returns to <see cref="Min"/>.</summary>
    public static readonly TimeSpan ResetDelay = TimeSpan.FromMinutes(1);

    private const int Margin = 2;

    private readonly Lock _lock = new();
    private ConnectionOptions? _options;
    private ITimer? _reset;
    private bool _isStarting;
    private bool _isCutOff;
    private long? _firstAttemptAt;
    private TimeSpan _growingTimeout;
    private TimeSpan _measuredTimeout;

    /// <summary>Adds the timeout to the services of an Orleans client.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton(static provider => new ConnectTimeout(provider.GetService<TimeProvider>() ?? TimeProvider.System));
        services.AddOptions<ConnectionOptions>().PostConfigure<ConnectTimeout>(static (options, timeout) => timeout.Adopt(options));
    }

    /// <summary>Adds the step that starts the measurement. Call this before adding any other step.</summary>
    public static void Connect(IConnectionBuilder connections)
    {
        ConnectTimeout timeout = connections.ApplicationServices.GetRequiredService<ConnectTimeout>();
        connections.Use(next => context =>
        {
            context.Features.Set(timeout.BeginHandshake());
            return next(context);
        });
    }

    /// <summary>Takes control of the timeout, unless the application has set it.</summary>
    public void Adopt(ConnectionOptions options)
    {
        if (options.OpenConnectionTimeout != ConnectionOptions.DEFAULT_OPENCONNECTION_TIMEOUT)
            return;
        options.OpenConnectionTimeout = Min;
        lock (_lock)
            _options ??= options;
    }

    /// <summary>Reports whether the client is waiting for its first manifest.</summary>
    public void SetStarting(bool isStarting)
    {
        lock (_lock)
        {
            _isStarting = isStarting;
            Apply();
        }
    }

    /// <summary>Reports whether any gateway has responded to a probe.</summary>
    public void OnProbed(bool hasResponse)
    {
        lock (_lock)
        {
            _isCutOff = !hasResponse;
            Apply();
            if (_isCutOff)
                ScheduleReset();
        }
    }

    /// <summary>Reports an open connection, whose own timeout is already running.</summary>
    public Handshake BeginHandshake()
    {
        long now = time.GetTimestamp();
        lock (_lock)
        {
            _firstAttemptAt ??= now;
            _growingTimeout = Margin * (Min + time.GetElapsedTime(_firstAttemptAt.Value, now));
            Apply();
        }

        return new Handshake(this, now);
    }

    private void OnHandshake(long began)
    {
        TimeSpan needed = Margin * time.GetElapsedTime(began);
        lock (_lock)
        {
            if (needed <= Min)
                return;
            _measuredTimeout = needed > _measuredTimeout ? needed : _measuredTimeout;
            Apply();
            ScheduleReset();
        }
    }

    /// <summary>The caller holds the lock.</summary>
    private void ScheduleReset()
    {
        _reset?.Dispose();
        _reset = time.CreateTimer(_ => Reset(), state: null, ResetDelay, Timeout.InfiniteTimeSpan);
    }

    private void Reset()
    {
        lock (_lock)
        {
            _measuredTimeout = TimeSpan.Zero;
            _isCutOff = false;
            Apply();
        }
    }

    /// <summary>The caller holds the lock.</summary>
    private void Apply()
    {
        if (!_isStarting && !_isCutOff)
        {
            _firstAttemptAt = null;
            _growingTimeout = TimeSpan.Zero;
        }

        long ticks = Math.Max(_measuredTimeout.Ticks, _growingTimeout.Ticks);
        _options?.OpenConnectionTimeout = TimeSpan.FromTicks(Math.Clamp(ticks, Min.Ticks, Max.Ticks));
    }

    /// <summary>A feature of a connection, which measures its handshake.</summary>
    internal sealed class Handshake(ConnectTimeout timeout, long began)
    {
        /// <summary>Reports that the gateway has sent its last part of the handshake.</summary>
        public void Complete() => timeout.OnHandshake(began);
    }
}
