using Grid.Security;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Security;

/// <inheritdoc/>
internal sealed partial class CallerDirectory(IGridSiloServiceClient silos, SiloMembership membership, ILogger<CallGate> logger) : ICallerDirectory
{
    public async Task<(string[] Users, bool IsComplete)> AskOtherSilosAsync(string key)
    {
        IEnumerable<string> others = membership.Current.Alive.Where(silo => silo != membership.Local);
        string?[] answers = await Task.WhenAll(others.Select(silo => AskAsync(silo, key))).ConfigureAwait(false);
        return ([.. answers.OfType<string>().Where(static user => user.Length > 0).Distinct()], !answers.Contains(null));
    }

    /// <summary>Returns the user, an empty string if the silo knows none, or null if it does not respond.</summary>
    private async Task<string?> AskAsync(string silo, string key)
    {
        try
        {
            Task<string> user = silos.At(SiloAddress.FromParsableString(silo)).FindUserAsync(key).AsTask();
            return await user.WaitAsync(ICallerDirectory.Timeout).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            // The silo is busy or stopping and may be the one that knows the client, or its version does not support users.
            LogSilent(silo, failure.Message);
            return failure is TimeoutException or OrleansException ? null : "";
        }
    }

    [LoggerMessage(EventId = 2701, Level = LogLevel.Debug, Message = "Failed to query silo {Silo} for a client's user: {Reason}")]
    private partial void LogSilent(string silo, string reason);
}
