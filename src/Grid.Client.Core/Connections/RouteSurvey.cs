using Grid.Client.Control;
using Grid.Transport;

namespace Grid.Client.Connections;

/// <summary>Asks the connected silos for their routes, and chooses one view.</summary>
internal static class RouteSurvey
{
    /// <summary>How long a survey waits for the other silos if one has responded.</summary>
    private static readonly TimeSpan StragglerTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns null if no silo has responded. Never throws.</summary>
    public static async Task<ClusterRoutes?> RunAsync(ControlChannel[] silos, TimeProvider time)
    {
        TaskCompletionSource responded = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<ClusterRoutes?>[] calls = Array.ConvertAll(silos, AskAsync);
        Task all = Task.WhenAll(calls);
        await ((Task)Task.WhenAny(all, responded.Task)).WaitAsync(Timeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await all.WaitAsync(StragglerTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return Choose([.. calls.Where(static call => call.IsCompleted).Select(static call => call.Result).OfType<ClusterRoutes>()]);

        async Task<ClusterRoutes?> AskAsync(ControlChannel silo)
        {
            try
            {
                ClusterRoutes routes =
                    await silo.CallAsync(ControlMethod.GetRoutes, [], ControlJson.Default.ClusterRoutes).ConfigureAwait(false);
                responded.TrySetResult();
                return routes with { Lanes = Math.Clamp(routes.Lanes, 1, Lanes.MaxCount) };
            }
            catch (Exception fault) when (fault is not OutOfMemoryException)
            {
                // A connection that has failed reports that itself.
                return null;
            }
        }
    }

    /// <summary>
    /// An isolated silo has an outdated view, and the others don't list it. Among equals, the view with more primaries wins.
    /// </summary>
    public static ClusterRoutes? Choose(ClusterRoutes[] views)
    {
        ClusterRoutes? best = null;
        long bestScore = -1;
        foreach (ClusterRoutes view in views)
        {
            long votes = views.Count(other => Array.Exists(other.Silos, silo => silo.Name == view.Silo));
            long score = (votes << 32) + view.SiloOfShard.Length - view.SiloOfShard.AsSpan().Count(-1);
            if (score <= bestScore)
                continue;
            best = view;
            bestScore = score;
        }

        return best;
    }
}
