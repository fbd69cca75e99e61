using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>Pins the bytes and hashes of cache leases, which clients and silos of different versions must agree on.</summary>
public sealed class CacheLeaseFormatTests
{
    private const string Request = "01" + "02" + "03" + "00" + "03776562" + "01" + "0400000000000000";
    private const string Grant = "02" + "0500000000000000" + "BC05" + "0600000000000000" + "00" + "03" + "02" + "07" + "FFFF03";

    [Fact]
    public void A_request_has_a_fixed_encoding()
    {
        Assert.Equal(Request, Convert.ToHexString(new CacheLeaseRequest(1, 2, 3, IsFinal: false, "web", [4]).Encode()));
        Assert.Equal(Request, Convert.ToHexString(CacheLeaseRequest.Decode(Convert.FromHexString(Request + "FF")).Encode()));
    }

    [Fact]
    public void A_grant_has_a_fixed_encoding()
    {
        Assert.Equal(Grant, Encode(new CacheLeaseGrant(2, Seed: 5, DurationMs: 700, UnixMs: 6, BarredMs: 0, 3, [7, CacheLease.AllSlots])));
        Assert.Equal(Grant, Encode(CacheLeaseGrant.Read(Convert.FromHexString(Grant + "FF"))));
    }

    /// <summary>Version 0.8.0 reads only the start, and so drops all keyspaces.</summary>
    [Fact]
    public void Cleared_keyspaces_follow_the_grant_of_earlier_versions()
    {
        const string Cleared = Grant + "01" + "01" + "0800000000000000";
        Assert.Equal(Cleared, Encode(CacheLeaseGrant.Read(Convert.FromHexString(Grant)) with { Cleared = [8] }));
        Assert.Equal([8], CacheLeaseGrant.Read(Convert.FromHexString(Cleared + "FF")).Cleared);
        Assert.Throws<MalformedException>(() => CacheLeaseGrant.Read(Convert.FromHexString(Cleared[..^2])));
    }

    [Fact]
    public void Truncated_messages_are_malformed()
    {
        for (int length = 0; length < Request.Length; length += 2)
            Assert.Throws<MalformedException>(() => CacheLeaseRequest.Decode(Convert.FromHexString(Request[..length])));
        for (int length = 0; length < Grant.Length; length += 2)
            Assert.Throws<MalformedException>(() => CacheLeaseGrant.Read(Convert.FromHexString(Grant[..length])));
    }

    [Fact]
    public void A_slot_has_a_fixed_hash() => Assert.Equal(14912, CacheLease.SlotOf("key"u8, CacheLease.SeedOf("products", termSeed: 1)));

    [Fact]
    public void A_mark_differs_from_an_offer_for_any_clock()
    {
        Assert.Equal(new CacheMark(1, -5), CacheMark.Of(new CacheMark(1, -5).Number));
        Assert.Equal(0, CacheMark.Of(CacheLease.Offer).Session);
    }

    private static string Encode(CacheLeaseGrant grant)
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        grant.Write(buffer);
        return Convert.ToHexString(buffer.Span);
    }
}
