using System.Diagnostics;
using System.Globalization;
using System.Net;
using Grid.Client;
using Grid.Client.Security;
using Microsoft.Extensions.Logging;

namespace Grid.Security;

/// <summary>
/// Logs logins, rejections, administrative calls, destructive operations and exports to the <see cref="Category"/> category. Keys and
/// values are never logged.
/// </summary>
/// <remarks>Thread-safe. Events that an unauthenticated client can trigger at will are rate limited.</remarks>
internal sealed partial class AuditLog(ILoggerFactory loggers, IAuditEvents? events = null) : IAuditLog
{
    /// <summary>The log category, which operators use to route the audit log.</summary>
    public const string Category = "Grid.Audit";

    private const int TextLengthMax = 300;

    private readonly ILogger _logger = loggers.CreateLogger(Category);

    /// <summary>Separate limits, so that unauthenticated clients cannot suppress entries about users by inventing names.</summary>
    private readonly RecentEntries _ofUnauthenticated = new(), _ofUsers = new();

    /// <summary>How long a repeated entry is suppressed.</summary>
    internal TimeSpan RejectionLogPeriod { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Logs a successful login.</summary>
    public void LoggedIn(string user, EndPoint? from, string means) => LogLoggedIn(user, (from as IPEndPoint)?.Address, means);

    /// <summary>Logs a rejected login or a forced disconnect.</summary>
    public void Refused(string user, EndPoint? from, string why)
    {
        (string name, string address, string reason) = (Plain(user), AddressOf(from), Plain(why));
        if (IsNew(_ofUnauthenticated, $"{name} {address} {reason}"))
            LogRefused(name, address, reason);
    }

    /// <summary>Logs an operation that the user has no permission for.</summary>
    public void Denied(string user, string what)
    {
        string tried = Plain(what);
        if (IsNew(_ofUsers, $"{user} {tried}"))
            LogDenied(user, tried);
    }

    /// <summary>Logs an administrative call.</summary>
    public void Administers(string user, string what)
    {
        string line = Plain(what);
        LogAdministers(user, line);
    }

    /// <inheritdoc/>
    public void Destroys(string user, EndPoint? from, string what)
    {
        string name = user.Length > 0 ? Plain(user) : "(anonymous)";
        string address = from is not null ? AddressOf(from) : user == IAuditLog.SiloUser ? "this cluster" : "an unknown address";
        string operation = Plain(what);
        LogDestroys(name, address, operation);
        events?.AddAudit($"user '{name}' from {address} requested to {operation}");
    }

    /// <summary>Logs an export.</summary>
    public void Exports(string user, string what)
    {
        string line = Plain(what);
        LogExports(user, line);
    }

    /// <summary>Logs that this silo's configuration made a user an administrator.</summary>
    public void Named(string user) => LogNamed(user, $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.Administrator)}");

    /// <summary>Logs that a client exceeded a limit.</summary>
    public void Limited(string user, string setting, string reason)
    {
        // Deduplicate by the setting, because the numbers in the reason differ each time.
        if (IsNew(_ofUsers, $"{user} {setting}"))
            LogLimited(Plain(user), reason);
    }

    private static string AddressOf(EndPoint? from) => from is IPEndPoint { Address: { } address } ? $"{address}" : $"{from}";

    /// <summary>Reduces untrusted text to one short line.</summary>
    private static string Plain(string text) => new([.. text.Take(TextLengthMax).Select(static letter => IsPlain(letter) ? letter : '?')]);

    private static bool IsPlain(char letter) =>
        char.GetUnicodeCategory(letter) is not (UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator);

    private bool IsNew(RecentEntries reported, string line)
    {
        bool isNew = reported.Add(line, RejectionLogPeriod, out int omitted);
        if (omitted > 0)
            LogOmitted(omitted);
        return isNew;
    }

    [LoggerMessage(EventId = 1, EventName = "LoggedIn", Level = LogLevel.Information,
        Message = "User '{User}' logged in from {Address} by {Means}")]
    private partial void LogLoggedIn(string user, IPAddress? address, string means);

    [LoggerMessage(EventId = 2, EventName = "Refused", Level = LogLevel.Warning,
        Message = "User '{User}' from {Address} was rejected: {Why}")]
    private partial void LogRefused(string user, string address, string why);

    [LoggerMessage(EventId = 3, EventName = "Denied", Level = LogLevel.Warning,
        Message = "User '{User}' does not have permission to {What}")]
    private partial void LogDenied(string user, string what);

    [LoggerMessage(EventId = 4, EventName = "Administers", Level = LogLevel.Information,
        Message = "User '{User}' made an administrative call: {What}")]
    private partial void LogAdministers(string user, string what);

    [LoggerMessage(EventId = 5, EventName = "Exports", Level = LogLevel.Information, Message = "User '{User}' requested an export: {What}")]
    private partial void LogExports(string user, string what);

    [LoggerMessage(EventId = 6, EventName = "Named", Level = LogLevel.Warning,
        Message = "User '{User}' is now an administrator, with the password from this silo's configuration, because {Setting} names this user")]
    private partial void LogNamed(string user, string setting);

    [LoggerMessage(EventId = 7, EventName = "Limited", Level = LogLevel.Warning, Message = "Rejecting calls from '{User}': {Limit}")]
    private partial void LogLimited(string user, string limit);

    [LoggerMessage(EventId = 8, EventName = "Omitted", Level = LogLevel.Warning,
        Message = "Suppressed {Lines} similar entries because too many were logged at once")]
    private partial void LogOmitted(int lines);

    [LoggerMessage(EventId = 9, EventName = "Destroys", Level = LogLevel.Information,
        Message = "User '{User}' from {Address} requested to {What}")]
    private partial void LogDestroys(string user, string address, string what);

    /// <summary>Tracks recent entries in order to suppress duplicates.</summary>
    private sealed class RecentEntries
    {
        private const int LinesMax = 100;

        private readonly HashSet<string> _lines = [];
        private long _since;
        private int _omitted;

        /// <summary>Records an entry.</summary>
        /// <param name="line">The entry.</param>
        /// <param name="period">How long duplicates are suppressed.</param>
        /// <param name="omitted">The number of entries dropped in the period that just ended; usually 0.</param>
        /// <returns>Whether to log the entry.</returns>
        public bool Add(string line, TimeSpan period, out int omitted)
        {
            lock (_lines)
            {
                omitted = 0;
                if (Stopwatch.GetElapsedTime(_since) > period)
                {
                    (omitted, _omitted) = (_omitted, 0);
                    _lines.Clear();
                    _since = Stopwatch.GetTimestamp();
                }

                if (_lines.Count < LinesMax)
                    return _lines.Add(line);
                if (!_lines.Contains(line))
                    _omitted++;
                return false;
            }
        }
    }
}
