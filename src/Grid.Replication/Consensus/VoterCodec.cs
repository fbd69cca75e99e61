using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Replication.Consensus;

/// <summary>
/// Encodes voter requests, responses and log entries as a kind byte and a length-prefixed part, so that readers can skip unknown fields.
/// See src/docs/reference/formats.md. Kind numbers are persisted and must never be reused.
/// </summary>
internal static class VoterCodec
{
    private enum Kind : byte
    {
        Read = 1,
        Prepare = 2,
        Accept = 3,
        Halt = 4,
        Succeed = 5,
        Copy = 6,
        Install = 7,

        Held = 65,
        Taken = 66,
        Refused = 67,
        Halted = 68,
        Contents = 69,
        Moved = 70,
        Behind = 71,
        Stranger = 72,

        RegisterChanged = 129,
        SetHalted = 130,
        SetInstalled = 131,
    }

    /// <summary>Appends a request.</summary>
    public static void Write(PooledBuffer to, VoterRequest request)
    {
        int part = Begin(to, KindOf(request));
        switch (request)
        {
            case ReadRequest read:
                to.WriteText(read.Key);
                break;
            case PrepareRequest prepare:
                to.WriteText(prepare.Key);
                to.Write(prepare.Ballot);
                break;
            case AcceptRequest accept:
                to.WriteText(accept.Key);
                to.Write(accept.Ballot);
                to.Write(accept.Next);
                to.Write(accept.Value);
                break;
            case HaltRequest halt:
                to.Write(halt.Ballot);
                break;
            case SucceedRequest succeed:
                to.Write(succeed.Ballot);
                to.Write(succeed.Next);
                break;
            case InstallRequest install:
                to.Write(install.Next);
                break;
            default:
                break;
        }

        to.EndPart(part);
    }

    /// <summary>Reads a request.</summary>
    /// <exception cref="MalformedException">The data is invalid or from a newer version.</exception>
    public static VoterRequest ReadRequest(ref SpanReader from)
    {
        Kind kind = (Kind)from.ReadByte();
        SpanReader part = new(from.ReadPart());
        return kind switch
        {
            Kind.Read => new ReadRequest(part.ReadText()),
            Kind.Prepare => new PrepareRequest(part.ReadText(), part.ReadBallot()),
            Kind.Accept => new AcceptRequest(part.ReadText(), part.ReadBallot(), part.ReadBallot(), Needed(part.ReadValue())),
            Kind.Halt => new HaltRequest(part.ReadBallot()),
            Kind.Succeed => new SucceedRequest(part.ReadBallot(), Needed(part.ReadSuccession())),
            Kind.Copy => new CopyRequest(),
            Kind.Install => new InstallRequest(Needed(part.ReadSuccession())),
            _ => throw Unknown("request", kind),
        };
    }

    /// <summary>Appends a response. <see cref="NoAnswer"/> cannot be encoded.</summary>
    public static void Write(PooledBuffer to, VoterAnswer answer)
    {
        int part = Begin(to, KindOf(answer));
        switch (answer)
        {
            case HeldAnswer held:
                to.Write(held.Accepted);
                to.Write(held.Value);
                break;
            case RefusedAnswer refused:
                to.Write(refused.Promised);
                break;
            case HaltedAnswer halted:
                to.Write(halted.Accepted);
                to.Write(halted.Next);
                to.Write(halted.Contents);
                break;
            case ContentsAnswer contents:
                to.Write(contents.Contents);
                break;
            case MovedAnswer moved:
                to.Write(moved.Set);
                break;
            case WrongVoterAnswer foreign:
                to.Write(foreign.Id);
                break;
            default:
                break;
        }

        to.EndPart(part);
    }

    /// <summary>Reads a response.</summary>
    /// <exception cref="MalformedException">The data is invalid or from a newer version.</exception>
    public static VoterAnswer ReadAnswer(ref SpanReader from)
    {
        Kind kind = (Kind)from.ReadByte();
        SpanReader part = new(from.ReadPart());
        return kind switch
        {
            Kind.Held => new HeldAnswer(part.ReadBallot(), part.ReadValue()),
            Kind.Taken => new TakenAnswer(),
            Kind.Refused => new RefusedAnswer(part.ReadBallot()),
            Kind.Halted => new HaltedAnswer(part.ReadBallot(), part.ReadSuccession(), part.ReadRegisters()),
            Kind.Contents => new ContentsAnswer(part.ReadRegisters()),
            Kind.Moved => new MovedAnswer(part.ReadVoterSet()),
            Kind.Behind => new BehindAnswer(),
            Kind.Stranger => new WrongVoterAnswer(part.ReadGuid()),
            _ => throw Unknown("response", kind),
        };
    }

    /// <summary>Appends a voter log entry.</summary>
    public static void Write(PooledBuffer to, VoterEntry entry)
    {
        int part = Begin(to, KindOf(entry));
        switch (entry)
        {
            case RegisterEntry changed:
                to.Write(changed.Register);
                break;
            case HaltEntry halt:
                to.Write(halt.Promised);
                to.Write(halt.Accepted);
                to.Write(halt.Next);
                break;
            case InstallEntry install:
                to.Write(install.Next);
                break;
            default:
                break;
        }

        to.EndPart(part);
    }

    /// <summary>Reads a voter log entry.</summary>
    /// <exception cref="MalformedException">The data is invalid or from a newer version.</exception>
    public static VoterEntry ReadEntry(ref SpanReader from)
    {
        Kind kind = (Kind)from.ReadByte();
        SpanReader part = new(from.ReadPart());
        return kind switch
        {
            Kind.RegisterChanged => new RegisterEntry(part.ReadRegister()),
            Kind.SetHalted => new HaltEntry(part.ReadBallot(), part.ReadBallot(), part.ReadSuccession()),
            Kind.SetInstalled => new InstallEntry(Needed(part.ReadSuccession())),
            _ => throw Unknown("entry", kind),
        };
    }

    private static int Begin(PooledBuffer to, Kind kind)
    {
        to.WriteByte((byte)kind);
        return to.BeginPart();
    }

    private static Kind KindOf(object message) => message switch
    {
        Consensus.ReadRequest => Kind.Read,
        PrepareRequest => Kind.Prepare,
        AcceptRequest => Kind.Accept,
        HaltRequest => Kind.Halt,
        SucceedRequest => Kind.Succeed,
        CopyRequest => Kind.Copy,
        InstallRequest => Kind.Install,
        HeldAnswer => Kind.Held,
        TakenAnswer => Kind.Taken,
        RefusedAnswer => Kind.Refused,
        HaltedAnswer => Kind.Halted,
        ContentsAnswer => Kind.Contents,
        MovedAnswer => Kind.Moved,
        BehindAnswer => Kind.Behind,
        WrongVoterAnswer => Kind.Stranger,
        RegisterEntry => Kind.RegisterChanged,
        HaltEntry => Kind.SetHalted,
        InstallEntry => Kind.SetInstalled,
        _ => throw new ArgumentException($"{message.GetType().Name} cannot be encoded.", nameof(message)),
    };

    private static T Needed<T>(T? part)
        where T : class => part ?? throw new MalformedException($"A {typeof(T).Name} is missing.");

    private static MalformedException Unknown(string what, Kind kind) => new($"Voter {what} kind {(byte)kind} is unknown to this version.");
}
