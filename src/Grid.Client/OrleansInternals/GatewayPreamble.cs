using System.Buffers.Binary;
using Grid.Client.Compatibility;
using Orleans.Serialization;

namespace Grid.Client.OrleansInternals;

/// <summary>The part of the Orleans gateway handshake that is needed here. Orleans tolerates the missing fields.</summary>
[GenerateSerializer]
[Alias("Grid.GatewayGreeting")]
internal sealed class GatewayPreamble
{
    /// <summary>The sender's cluster id.</summary>
    [Id(3)]
    public string? ClusterId { get; set; }

    /// <summary>
    /// Returns the result of <see cref="Refusals.DescribeSiloPort"/> that Orleans quotes in a connection failure, or null.
    /// </summary>
    public static string? FindSiloPortRefusal(Exception? failure) => failure switch
    {
        null => null,
        AggregateException many => many.InnerExceptions.Select(FindSiloPortRefusal).FirstOrDefault(static found => found is not null),
        _ => Array.Find(failure.Message.Split('"'), Refusals.IsSiloPort)
            ?? FindSiloPortRefusal(failure.InnerException),
    };

    /// <summary>Returns whether Orleans has rejected a gateway's first four bytes, which it reads as the length of a handshake.</summary>
    public static bool IsRejectedLength(Exception failure, int length) =>
        failure is InvalidOperationException && failure.Message.Contains($" {length},", StringComparison.Ordinal);

    /// <summary>Returns the handshake with its length prefix.</summary>
    public byte[] ToFrame(Serializer<GatewayPreamble> serializer)
    {
        byte[] handshake = serializer.SerializeToArray(this);
        byte[] frame = new byte[sizeof(int) + handshake.Length];
        BinaryPrimitives.WriteInt32LittleEndian(frame, handshake.Length);
        handshake.CopyTo(frame, sizeof(int));
        return frame;
    }
}
