using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Cuts;

/// <summary>The export of one shard, as part of a cut.</summary>
internal sealed class ExportRead(IExportGrain grain) : IShardRead
{
    public IExportGrain Grain => grain;

    /// <summary>Whether the read, once it is fixed, is from the primary.</summary>
    public bool IsPrimary { get; private set; }

    public async Task FixAsync(long minOffset)
    {
        RequestContext.Set(ExportPage.AcceptsCollections, true);
        RequestContext.Set(ExportPage.MinOffset, minOffset);
        IsPrimary = (await grain.BeginAsync()).IsPrimary;
    }

    public Task KeepAliveAsync() => grain.AsReference<ICopyReaderGrain>().KeepAliveAsync();

    public Task AbandonAsync() => grain.AsReference<ICopyReaderGrain>().AbandonAsync();
}
