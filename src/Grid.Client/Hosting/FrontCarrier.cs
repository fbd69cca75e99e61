using Grid.Client.Contracts;
using Grid.Client.Routes;

namespace Grid.Client.Hosting;

/// <summary>Carries bundles in calls to a silo's front grain.</summary>
internal sealed class FrontCarrier(IFrontGrain front) : IBundleCarrier
{
    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle) => front.ExecuteAsync(bundle);

    public ValueTask<BatchBundle> CollectAsync(long ticket) => front.CollectAsync(ticket);
}
