using System.Text;
using CsCheck;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Compares the ordering rule, and the structures that apply it, with a model that lists the keys of each call.</summary>
public sealed class OrderRuleTests
{
    private static readonly string[] AllKeys = ["k/a", "k/b", "k/c", "l/a", "l/b", "l/c"];

    private static readonly Gen<Call> AnyCall = Gen.Select(
        Gen.Enum<Shape>(), Gen.Bool, OneOf(AllKeys), OneOf(AllKeys),
        static (shape, writes, key, other) => new Call(shape, writes && shape is not (Shape.Page or Shape.Statistics), key, other));

    private static readonly Gen<Call> PortCall = Gen.Select(
        AnyCall, OneOf(Shape.Key, Shape.Shard, Shape.Independent), Gen.Int[1, 2],
        static (call, shape, connection) => call with { Shape = shape, Connection = connection });

    private enum Shape
    {
        Key,
        TwoKeys,
        Keyspace,
        Shard,
        Page,
        Statistics,
        Independent,
    }

    [Fact]
    public void A_set_finds_exactly_the_calls_that_must_precede_or_follow() =>
        Gen.OneOf(AnyCall.Array[2, 7], PortCall.Array[2, 7]).Sample(
            static calls =>
            {
                FootprintSet all = new();
                for (int i = calls.Length - 1; i >= 0; i--)
                    all.Add(calls[i].Footprint, i);
                FootprintSet recent = new();
                foreach ((int i, Call call) in calls.Index())
                {
                    Assert.Equal(calls[..i].Any(call.MustFollow), all.HasEarlier(call.Footprint, i));
                    Assert.Equal(calls[(i + 1)..].Any(later => later.MustFollow(call)), all.HasLater(call.Footprint, i));
                    recent.TrimBelow(i / 2);
                    Assert.Equal(calls[(i / 2)..i].Any(call.MustFollow), recent.HasEarlierFrom(call.Footprint, i / 2));
                    recent.Add(call.Footprint, i);
                }
            },
            iter: 5000);

    [Fact]
    public void A_claim_blocks_exactly_the_calls_that_must_follow_it() => Gen.Select(AnyCall, AnyCall).Sample(
        static (earlier, later) =>
        {
            KeyClaims claims = new(slots: 1);
            claims.Add([new(0, earlier.Footprint)]);
            Assert.Equal(later.MustFollow(earlier), claims.Blocks([new(0, later.Footprint)]));
        },
        iter: 5000);

    [Fact]
    public void Claims_are_granted_in_order_whichever_call_ends_first() => Gen.Select(AnyCall.Array[2, 8], Gen.Int).Sample(
        static (calls, seed) =>
        {
            Random random = new(seed);
            KeyClaims claims = new(slots: 1);
            List<(Call Call, KeyClaims.Claim Claim)> open = [.. calls.Select(call => (call, claims.Add([new(0, call.Footprint)])))];
            while (open.Count > 0)
            {
                Assert.True(open[0].Claim.IsGranted);
                Assert.All(open, (one, i) => Assert.False(one.Claim.IsGranted && open[..i].Exists(old => one.Call.MustFollow(old.Call))));
                int ended = random.Next(open.Count);
                claims.Remove(open[ended].Claim);
                open.RemoveAt(ended);
            }

            Assert.False(claims.IsClaimed(0));
        },
        iter: 2000);

    private static Gen<T> OneOf<T>(params T[] values) => Gen.Int[0, values.Length - 1].Select(index => values[index]);

    /// <summary>A call with two keys only reads the second one.</summary>
    private sealed record Call(Shape Shape, bool Writes, string Key, string Other, int Connection = 0)
    {
        public Footprint Footprint => OrderContext.FootprintOf(Context, new Operation
        {
            Kind = Shape == Shape.Statistics ? OperationKind.Statistics : Writes ? OperationKind.WriteCommand : OperationKind.ReadCommand,
            Keyspace = Encoding.ASCII.GetBytes(Key[..1]),
            Key = Shape == Shape.Page ? [] : NameOf(Key),
            Scope = Shape switch
            {
                Shape.Key => OperationScope.Key,
                Shape.Keyspace or Shape.Page => OperationScope.Keyspace,
                Shape.Independent => OperationScope.Independent,
                _ => OperationScope.Shard,
            },
        });

        private OrderContext? Context => Shape == Shape.TwoKeys
            ? OrderContext.ForKeys(Key[..1], NameOf(Key), [Parse(Key, Writes), Parse(Other, false)], mayUseOthers: false)
            : Connection == 0 ? null : OrderContext.ForConnection(Connection);

        private bool HasOneKey => Shape == Shape.Key || (Shape == Shape.Shard && Connection != 0);

        private string[] Used => Shape switch
        {
            _ when HasOneKey => [Key],
            Shape.TwoKeys => [Key, Other],
            Shape.Keyspace or Shape.Page => [.. AllKeys.Where(key => key[0] == Key[0])],
            Shape.Shard => AllKeys,
            _ => [],
        };

        private string[] Written => !Writes ? [] : Shape == Shape.TwoKeys ? [Key] : Used;

        public bool MustFollow(Call earlier)
        {
            if (earlier.Shape == Shape.Page || earlier.Used.Length == 0)
                return false;
            if (Written.Intersect(earlier.Used).Any() || Used.Intersect(earlier.Written).Any())
                return true;
            bool readsSameKey = HasOneKey && earlier.HasOneKey && Key == earlier.Key;
            return Connection == earlier.Connection && (readsSameKey || (Shape == Shape.Shard && (Writes || earlier.Writes)));
        }

        private static byte[] NameOf(string key) => Encoding.ASCII.GetBytes(key[2..]);

        private static CallKey Parse(string key, bool isWritten) => new(key[..1], NameOf(key), isWritten);
    }
}
