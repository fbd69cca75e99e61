using Grid.Client.Contracts.Operator;
using Grid.Silo.Operators;

namespace Grid.Server.Clusters;

/// <summary>Warns that a command continues although it cannot know whether its data fits.</summary>
internal static class UncheckedMemory
{
    public static void Warn(ClusterStatus status, Action<string> note)
    {
        if (Preflight.FindUncheckedMemory(status) is { } warning)
            note($"warning: {warning}.");
    }
}
