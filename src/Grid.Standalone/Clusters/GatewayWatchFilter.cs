using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Client.Routes;

namespace Grid.Server.Clusters;

/// <summary>Ends a command's operator calls when their silo is lost, or when no silo responds within the command's timeout.</summary>
internal sealed class GatewayWatchFilter(GatewayWatch watch, ConnectPlan plan) : IOutgoingGrainCallFilter
{
    public Task Invoke(IOutgoingGrainCallContext context)
    {
        // The client library watches its own calls.
        Type target = context.Request.GetInterfaceType();
        if (target.Namespace == typeof(IFrontGrain).Namespace)
            return context.Invoke();
        bool isSiloBound = target == typeof(IBackupGrain) || target == typeof(IBackupLogGrain)
            || target == typeof(IExportGrain) || target == typeof(ICopyReaderGrain);
        string? silo = isSiloBound ? SiloBoundKey.Parse(context.TargetId.Key.ToString()!).Silo.ToParsableString() : null;
        return watch.WaitAsync(context.Invoke(), silo: silo, maxSilence: plan.Timeout);
    }
}
