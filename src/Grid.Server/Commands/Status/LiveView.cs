using Grid.Server.Terminals;

namespace Grid.Server.Commands.Status;

/// <summary>Repeats the output of a command that runs until Ctrl-C.</summary>
internal static class LiveView
{
    /// <summary>Calls <paramref name="refresh"/> now and once per period. Canceling is the normal way to stop, also during a refresh.</summary>
    /// <exception cref="OutputClosedException">The reader of standard output has closed the pipe.</exception>
    public static async Task RunAsync(TimeSpan period, Func<Task> refresh, CancellationToken cancellation)
    {
        using PeriodicTimer timer = new(period);
        try
        {
            while (true)
            {
                await refresh();
                await timer.WaitForNextTickAsync(cancellation);
                OutputPipe.Check();
            }
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
        }
    }
}
