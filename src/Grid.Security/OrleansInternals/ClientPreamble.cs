using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Orleans.Serialization;

namespace Grid.Security.OrleansInternals;

/// <summary>The part of an Orleans client's handshake that the login needs. Orleans' own type has more fields.</summary>
[GenerateSerializer]
[Alias("Grid.ClientGreeting")]
internal sealed class ClientPreamble
{
    private const int MaxBytes = 1024;

    /// <summary>The client's ID.</summary>
    [Id(1)]
    public GrainId Client { get; set; }

    /// <summary>Reads the handshake without consuming it.</summary>
    /// <returns>The key of the client's ID (empty if it is not valid, null if the client disconnected) and the handshake's length.</returns>
    public static async Task<(string? Client, int Length)> PeekAsync(PipeReader input, Serializer<ClientPreamble> serializer, CancellationToken cancellation)
    {
        ReadResult read = await input.ReadAtLeastAsync(sizeof(int), cancellation).ConfigureAwait(false);
        if (read.Buffer.Length < sizeof(int))
            return (null, 0);
        int length = BinaryPrimitives.ReadInt32LittleEndian(read.Buffer.Slice(0, sizeof(int)).ToArray());
        input.AdvanceTo(read.Buffer.Start);
        if (length is <= 0 or > MaxBytes)
            return ("", 0);
        read = await input.ReadAtLeastAsync(sizeof(int) + length, cancellation).ConfigureAwait(false);
        if (read.Buffer.Length < sizeof(int) + length)
            return (null, 0);
        GrainId client = serializer.Deserialize(read.Buffer.Slice(sizeof(int), length))?.Client ?? default;
        input.AdvanceTo(read.Buffer.Start);
        string id = client.Type == GrainTypePrefix.ClientGrainType ? client.Key.ToString() ?? "" : "";
        return (Caller.IsValidId(id) ? id : "", sizeof(int) + length);
    }
}
