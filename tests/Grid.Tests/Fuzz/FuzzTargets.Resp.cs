using System.Text;
using Grid.Resp.Protocol;
using Grid.Tests.Resp;
using Xunit;

namespace Grid.Tests.Fuzz;

/// <content>Targets for the RESP port.</content>
internal static partial class FuzzTargets
{
    private static Dictionary<string, FuzzTarget> RespPort() => new()
    {
        ["resp requests"] = new([Encoding.Latin1.GetBytes(RequestParserTests.Valid)], ReadRespRequests) { Inputs = 10_000 },
    };

    /// <summary>The outcome must not depend on how the input is split into reads.</summary>
    private static void ReadRespRequests(byte[] input)
    {
        Assert.Equal(Outcome(pieceBytes: input.Length), Outcome(pieceBytes: 1 + (input.Length / 16)));

        List<string> Outcome(int pieceBytes)
        {
            try
            {
                return RequestParserTests.Parse(input, pieceBytes);
            }
            catch (ProtocolException rejected)
            {
                return [rejected.Message];
            }
        }
    }
}
