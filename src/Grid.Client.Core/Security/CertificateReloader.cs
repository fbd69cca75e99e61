using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Client.Security;

/// <summary>
/// Reloads the certificates when their files or providers change them. If the new ones are invalid, logs an error and keeps the previous.
/// </summary>
/// <remarks>Thread-safe. The files are checked on demand, because only new connections need a renewed certificate.</remarks>
internal sealed partial class CertificateReloader(GridSecurityOptions options, ILogger logger)
{
    private readonly Lock _lock = new();
    private ClusterCertificates? _current;
    private long _polledAt;

    /// <summary>The fingerprint of the files at the last successful load.</summary>
    private string _state = "";

    /// <summary>The fingerprints of the files at the last failed load and at the last logged failure.</summary>
    private string? _suspect, _reported;

    /// <summary>The certificate whose upcoming expiry has been logged.</summary>
    private CertificateLifetime? _ending;

    /// <summary>The minimum interval between checks. A provider is called for each connection.</summary>
    internal TimeSpan PollPeriod { get; init; } =
        options is { CertificateProvider: null, AuthorityProvider: null } ? TimeSpan.FromSeconds(1) : TimeSpan.Zero;

    /// <summary>Whether a renewed certificate must be valid for a silo.</summary>
    public bool IsSilo { get; set; }

    /// <summary>The latest valid certificates.</summary>
    /// <exception cref="OptionsValidationException">No valid certificates have been loaded yet.</exception>
    public ClusterCertificates Current
    {
        get
        {
            lock (_lock)
            {
                if (_current is null || Stopwatch.GetElapsedTime(_polledAt) >= PollPeriod)
                    Poll();
                return _current!;
            }
        }
    }

    private void Poll()
    {
        _polledAt = Stopwatch.GetTimestamp();
        string state = ClusterCertificates.StateOf(options);
        if (state != _state)
            Read(state);
        CertificateLifetime? ending = _current!.Ending;
        if (ending is not null && ending != _ending)
            LogEnding(ending.Subject, ending.Until);
        _ending = ending;
    }

    private void Read(string state)
    {
        try
        {
            ClusterCertificates next = ClusterCertificates.Read(options);
            if (_current is not null)
            {
                next.CheckAsRenewalOf(_current, IsSilo, options);
                LogRenewed(next.Own.Subject, next.Until);
            }

            (_current, _state) = (next, state);
        }
        catch (OptionsValidationException wrong) when (_current is not null)
        {
            // The files may be partly written, so log only on the second failure. Keep retrying, since file permissions can change too.
            if (_suspect == state && _reported != state)
                LogNotRenewed(wrong.Message, _current.Until);
            (_reported, _suspect) = (_suspect == state ? state : _reported, state);
        }
    }

    [LoggerMessage(EventId = 1203, Level = LogLevel.Information,
        Message = "The certificate was renewed. New connections use '{Subject}', valid until {Until:u}")]
    private partial void LogRenewed(string subject, DateTime until);

    [LoggerMessage(
        EventId = 1204,
        Level = LogLevel.Error,
        Message = "Failed to load the changed certificate; still using the previous one, which is valid until {Until:u}. {Fault}")]
    private partial void LogNotRenewed(string fault, DateTime until);

    [LoggerMessage(
        EventId = 1205,
        Level = LogLevel.Warning,
        Message = "The certificate '{Subject}' has less than 20% of its lifetime left. Renew it before {Until:u}, or new connections will fail")]
    private partial void LogEnding(string subject, DateTime until);
}
