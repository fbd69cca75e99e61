using System.Buffers;
using System.IO.Pipelines;
using Grid.Client.Security;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the comparison of cluster identities, and their format in Orleans' handshake.</summary>
public sealed class ClusterIdentityTests
{
    private static readonly byte[] Handshake = [2, 0, 0, 0, 0x20, 0xE0];

    private static readonly ClusterIdentity Sample =
        new() { ClusterId = "grid", Installation = ClusterIdentity.Encode("my shop"), Bootstrap = "b1", Store = "51", AgeMs = 1500 };

    [Theory]
    [InlineData("bootstrap=1", "bootstrap=2", true)]
    [InlineData("bootstrap=1 store=1", "store=2", true)]
    [InlineData("bootstrap=1 installation=a", "bootstrap=1 installation=b", true)]
    [InlineData("bootstrap=1 installation=a", "bootstrap=2 installation=a", true)]
    [InlineData("bootstrap=1 installation=a", "bootstrap=1", false)]
    [InlineData("bootstrap=1 store=1", "bootstrap=1 store=2", false)]
    [InlineData("bootstrap=1 store=1", "queries lanes later=3", false)]
    public void Only_known_parts_conflict(string one, string other, bool conflicts)
    {
        Assert.Equal(conflicts, ClusterIdentity.Parse(one).ConflictsWith(ClusterIdentity.Parse(other)));
        Assert.Equal(conflicts, ClusterIdentity.Parse(other).ConflictsWith(ClusterIdentity.Parse(one)));
    }

    [Fact]
    public async Task The_trailer_has_the_bytes_of_the_golden_file()
    {
        string file = Path.Combine(Page.Root, "tests", "Grid.Tests", "Client", "golden-identity-1.txt");
        byte[] golden = Convert.FromHexString((await File.ReadAllTextAsync(file, TestContext.Current.CancellationToken)).Trim());
        Assert.Equal(golden, IdentityTrailer.Append(Handshake, Sample));
        Assert.Equal(Sample, await PeekAsync(golden));
        for (int length = 0; length < golden.Length; length++)
            Assert.Null(await PeekAsync(golden[..length]));
    }

    [Fact]
    public async Task Other_input_has_no_identity()
    {
        Assert.Equal(ClusterIdentity.Unknown, await PeekAsync(Handshake));
        Assert.Equal(ClusterIdentity.Unknown, await PeekAsync([6, 0, 0, 0, 0xFF, 0xFF, .. "GRCI"u8]));
        Assert.Null(await PeekAsync([.. "GRIDREG1"u8]));
    }

    [Fact]
    public async Task A_name_of_any_length_fits()
    {
        ClusterIdentity identity = Sample with { Installation = ClusterIdentity.Encode(new string('é', 2000)) };
        Assert.Equal(identity, await PeekAsync(IdentityTrailer.Append(Handshake, identity)));
    }

    private static ValueTask<ClusterIdentity?> PeekAsync(byte[] bytes) =>
        IdentityTrailer.PeekAsync(PipeReader.Create(new ReadOnlySequence<byte>(bytes)), TestContext.Current.CancellationToken);
}
