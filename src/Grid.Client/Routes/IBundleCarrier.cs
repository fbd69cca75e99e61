using Grid.Client.Contracts;

namespace Grid.Client.Routes;

/// <summary>The Orleans calls that carry bundles to one silo.</summary>
internal interface IBundleCarrier
{
    /// <inheritdoc cref="IFrontGrain.ExecuteAsync"/>
    ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle);

    /// <inheritdoc cref="IFrontGrain.CollectAsync"/>
    ValueTask<BatchBundle> CollectAsync(long ticket);
}
