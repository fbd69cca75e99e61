using System.Diagnostics;
using Grid.Client;
using Grid.Client.Hosting;

namespace Grid.Server.Clusters;

/// <summary>
/// Retries the connection for the whole timeout, because the silo may still be starting. Reports a notice after one second, because usually
/// no silo is running. Stops at once on errors that a retry cannot fix: a different cluster, required encryption or a rejected user.
/// </summary>
internal sealed class GatewayRetryFilter(ConnectPlan plan, IServiceProvider client) : IClientConnectionRetryFilter
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan SilentTime = TimeSpan.FromSeconds(1);

    private readonly ClusterQuery _query = new(client);
    private readonly long _began = Stopwatch.GetTimestamp();
    private bool _reported;

    /// <exception cref="CommandException">The silo belongs to another cluster, requires encryption, or rejected a user or certificate.</exception>
    public async Task<bool> ShouldRetryConnectionAttempt(Exception exception, CancellationToken cancellationToken)
    {
        if (await _query.ExplainAsync(exception, cancellationToken) is { } another)
            throw new CommandException(ExitCode.Unreachable,
                $"{another.Message}{(another is GridUnavailableException or GridAccessDeniedException ? "" : " On the command line, use --cluster ID.")}", exception);
        if (_query.CertificateProblem is { } problem)
            throw new CommandException(ExitCode.Unreachable, $"cannot connect to cluster '{plan.ClusterId}': {problem}.", exception);
        TimeSpan waited = Stopwatch.GetElapsedTime(_began);
        if (!_reported && waited > SilentTime && plan.Timeout > 2 * SilentTime)
        {
            _reported = true;
            plan.Note($"no silo of cluster '{plan.ClusterId}' has responded at {plan.Target} yet{Refusal(exception)}; waiting up to " +
                $"{plan.Timeout.TotalSeconds:0.#} s. {plan.Advice}");
        }

        await Task.Delay(Pause, cancellationToken);
        return Stopwatch.GetElapsedTime(_began) < plan.Timeout;
    }

    /// <summary>Returns the error of an established connection in parentheses, typically a certificate error, or an empty string.</summary>
    private static string Refusal(Exception? failure) => failure switch
    {
        null => "",
        IOException => $" ({failure.Message})",
        _ => Refusal(failure.InnerException),
    };
}
