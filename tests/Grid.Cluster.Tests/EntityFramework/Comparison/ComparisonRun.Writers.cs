using System.Text.Json;
using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework.Comparison;

/// <content>The calls of writers that have another class, another contract or an old value. A refused one must change nothing.</content>
internal sealed partial class ComparisonRun
{
    private Task EditWithoutModelAsync(int id, string hash, string? nickname) => UpdateAsync<int, Buyer>(
        id,
        buyer =>
        {
            buyer.PasswordHash = nickname is null ? "" : buyer.PasswordHash + hash;
            buyer.Nickname = nickname;
        },
        () => _grid.GetKeyspace<int, PlainBuyer>(nameof(Buyer))
            .UpdateAsync(id, old => new PlainBuyer(id, nickname is null ? "" : old.Value!.PasswordHash + hash, nickname)).AsTask());

    /// <summary>Writes as a client of version 0.4.0 does, whose missing members may or may not be changed.</summary>
    private async Task WriteWithDefaultContractAsync(int id)
    {
        IKeyspace<int, Buyer> buyers = KeyspaceOf<int, Buyer>();
        if (!(await buyers.GetAsync(id)).TryGet(out Buyer? buyer))
            return;
        await RefuseAsync("Buyer.PasswordHash", () => SetAsync(buyer));
        if (buyer.Nickname is not null)
            await RefuseAsync("Buyer.Nickname", () => SetAsync(new { buyer.Id, buyer.PasswordHash }));

        Task SetAsync(object value) =>
            _grid.GetKeyspace<int, string>(nameof(Buyer)).SetAsync(id, JsonSerializer.Serialize(value, JsonSerializerOptions.Web)).AsTask();
    }

    private async Task ResetTimestampAsync(int id)
    {
        IKeyspace<int, Buyer> buyers = KeyspaceOf<int, Buyer>();
        await buyers.FlushAsync();
        if (!(await buyers.GetAsync(id)).TryGet(out Buyer? buyer) || buyer.CreatedAt == default)
            return;
        buyer.CreatedAt = default;
        await RefuseAsync("Buyer.CreatedAt", () => buyers.SetAsync(id, buyer).AsTask());
        await UpdateAsync<int, Buyer>(id, static row => row.CreatedAt = default);
    }

    /// <summary>Two writers read one version, and no flush separates their writes.</summary>
    private async Task WriteFromTwoReadsAsync(int id, int firstWay, int secondWay)
    {
        IKeyspace<int, Sale> sales = KeyspaceOf<int, Sale>();
        await sales.FlushAsync();
        if (!_features.HasFlag(Features.RowVersions) || !(await sales.GetAsync(id)).TryGet(out Sale? read))
            return;
        read.Total += 10;
        await UpdateAsync<int, Sale>(id, static row => row.Total += 10, firstWay > 2 ? null : () => WriteAsync(id, read, firstWay));
        read.Total += 10;
        await RefuseAsync("Version is stale", () => WriteAsync(id, read, secondWay));
    }

    private async Task RestampAsync(int id, string code, int way)
    {
        IKeyspace<int, Coupon> coupons = KeyspaceOf<int, Coupon>();
        if (!(await coupons.GetAsync(id)).TryGet(out Coupon? stale))
            return;
        Guid stamp = new(_calls.Count, 0, 0, new byte[8]);
        await UpdateAsync<int, Coupon>(id, row => row.Stamp = stamp, way < 3 ? null : () => _grid.RunTransactionAsync(async transaction =>
        {
            transaction.Set(coupons, id, (await transaction.GetAsync(coupons, id)).Value! with { Stamp = stamp });
            transaction.Set(_grid.GetKeyspace<string, string>("notes"), code, code);
        }).AsTask());
        await RefuseAsync("Stamp is stale", () => WriteAsync(id, stale with { Code = code }, way));
        await RefuseAsync("Stamp is stale", () => WriteAsync(id, stale with { Code = code, Stamp = Guid.AllBitsSet }, way));
    }

    /// <summary>Orleans writes the second use of a string as a reference.</summary>
    private async Task WriteWithNewClassAsync(int id, string code)
    {
        IKeyspace<int, NewCoupon> coupons = _grid.GetKeyspace<int, NewCoupon>(nameof(Coupon));
        await UpdateAsync<int, Coupon>(
            id, row => row.Code = code, () => coupons.UpdateAsync(id, old => old.Value! with { Code = code }).AsTask());
        if ((await coupons.GetAsync(id)).TryGet(out NewCoupon? read))
            await RefuseAsync("Coupon lacks", () => coupons.SetAsync(id, read with { Title = read.Code }).AsTask());
    }

    /// <summary>Sets a value without a condition, alone or in a batch.</summary>
    private Task WriteAsync<TEntity>(int id, TEntity value, int way)
    {
        if (way % 2 == 0)
            return KeyspaceOf<int, TEntity>().SetAsync(id, value).AsTask();
        GridBatch batch = new();
        batch.Set(KeyspaceOf<int, TEntity>(), id, value);
        return batch.ExecuteAsync().AsTask();
    }

    private async Task RefuseAsync(string reason, Func<Task> call)
    {
        _calls.Add($"refusal: {reason}");
        Assert.Contains(reason, (await Assert.ThrowsAsync<GridCommandException>(call)).Message, StringComparison.Ordinal);
    }
}
