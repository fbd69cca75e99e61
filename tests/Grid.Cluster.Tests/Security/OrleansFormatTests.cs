using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Text;
using Grid.Cluster.Tests.Embedding;
using Grid.Security;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>What the gateway's checks assume about Orleans, tested against a real silo.</summary>
public sealed class OrleansFormatTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    private IServiceProvider Services => silo.Host.Services;

    /// <summary>Byte 10 of a message holds the direction, and byte 8 the flag for directory updates.</summary>
    [Theory]
    [InlineData(10, 0x03)]
    [InlineData(8, 0x80)]
    public void A_silo_does_not_start_with_another_message_format(int position, byte bits)
    {
        Assert.Contains(Services.GetServices<IConfigurationValidator>(), static validator => validator is OrleansLayout);
        OrleansLayout layout = new(Services, Services.GetRequiredService<TargetRules>())
        {
            Tamper = bytes => bytes[position] ^= bytes.AsSpan().IndexOf("body"u8) < 0 ? (byte)0 : bits,
        };
        Assert.Contains("wire format", Assert.Throws<OrleansConfigurationException>(layout.ValidateConfiguration).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("sys.client", "0123456789abcdef0123456789abcdef", true)]
    [InlineData("sys.client", "0123456789abcdef0123456789abcdef+x", false)]
    [InlineData("sys.client", "hosted-S127.0.0.1:11111:1", false)]
    [InlineData("sys.client", "bundles-0123456789abcdef", false)]
    [InlineData("sys.client2", "0123456789abcdef0123456789abcdef", false)]
    public async Task A_client_id_that_orleans_would_read_as_another_id_is_refused(string type, string id, bool isValid)
    {
        Serializer<ClientPreamble> serializer = Services.GetRequiredService<Serializer<ClientPreamble>>();
        byte[] handshake = [0, 0, 0, 0, .. serializer.SerializeToArray(new ClientPreamble { Client = GrainId.Create(type, id) })];
        BinaryPrimitives.WriteInt32LittleEndian(handshake, handshake.Length - sizeof(int));
        PipeReader input = PipeReader.Create(new ReadOnlySequence<byte>(handshake));
        Assert.Equal(isValid ? id : "", (await ClientPreamble.PeekAsync(input, serializer, TestContext.Current.CancellationToken)).Client);
    }

    [Theory]
    [InlineData("management", false)]
    [InlineData("grid-shard", false)]
    [InlineData(Orleans.Samples.SampleGrain.Type, true)]
    public void An_application_grain_may_be_called_in_any_namespace(string type, bool isAllowed)
    {
        Assert.Contains(GrainType.Create(type), Services.GetRequiredService<IClusterManifestProvider>().LocalGrainManifest.Grains.Keys);
        Assert.Equal(isAllowed, Services.GetRequiredService<TargetRules>().MaySend(Encoding.UTF8.GetBytes(type), isAnswer: false));
    }
}
